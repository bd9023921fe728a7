export class TribeError extends Error{name="TribeError";status;code;constructor(e,t=0,n="unreachable"){super(e);
this.status=t;this.code=n}}export class Discard extends Error{name="Discard";isDiscard=true}const clock=()=>Math.floor(
performance.timeOrigin+performance.now());const units={ms:1,s:1e3,m:6e4,h:36e5,d:864e5};function inMilliseconds(e,t){
const[,n,r="s"]=/^(-?[\d.]+(?:e[+-]?\d+)?|Infinity)(ms|s|m|h|d)?$/.exec(String(e))??[];const s=Number(n)*units[r];if(
Number.isNaN(s))throw optionError(`${t}: '${e}' is not a time span such as 300, '5m' or '250ms'`);return s}
const optionError=e=>new TribeError(e,422,"invalid_option");const spanText=e=>`${Math.ceil(e)}ms`;const after=(e,t
)=>setTimeout(t,Math.min(Math.max(e,0),2**31-1));const sleep=t=>new Promise(e=>after(t,e));async function within(t,e,n){
if(t===Infinity)return e;let r;const s=new Promise(e=>{r=after(t,e)}).then(n);try{return await Promise.race([e,s])
}finally{clearTimeout(r)}}async function limited(t,n,e){return within(t,e(),()=>{const e=Object.assign(new Error(
`No result within ${t} ms`),{name:"TimeoutError"});after(0,()=>n.abort(e));throw e})}const halves=/[\ud800-\udfff]/gu;
const segment=e=>encodeURIComponent(String(e).replace(halves,e=>`%${e.charCodeAt(0).toString(16)}`));const shortened=(e,
t)=>String(e).slice(0,t).replace(halves,"");const marked=/^\$+(date|bigint|map|set):/;
const isBytes=e=>ArrayBuffer.isView(e)||e instanceof ArrayBuffer||typeof Blob!=="undefined"&&e instanceof Blob;
function encode(e,o,a){let i=false;const c=new WeakSet;const t=JSON.stringify(e,function(e,t){if(e==="0"&&c.has(this)
)return t;const n=o?this[e]:t;if(n instanceof Date&&t)return`$date:${t}`;if(typeof n==="bigint"){i=true;
return`$bigint:${n}`}if(t instanceof Map||t instanceof Set){i=true;const s=[t instanceof Map?"$map:":"$set:",...t];
c.add(s);return s}const r=typeof t==="object"&&[this[e],t].find(isBytes);if(r)a(
`the bytes of this ${r.constructor.name} will not come back as such; pass them as base64 text`);if(
t instanceof RegExp||t instanceof Error||t instanceof Promise){a(
`a ${t.constructor.name} travels as JSON, and will not come back as such`)}return typeof t==="string"&&marked.test(t
)?`$${t}`:t});return{text:t,hasTypes:i}}function warnOfLosses(e,t){encode(e,false,t)}function decode(e){const t=(e,t)=>{
if(Array.isArray(t)&&(t[0]===Map||t[0]===Set))return new t[0](t.slice(1));if(typeof t!=="string"||!marked.test(t)
)return t;if(t.startsWith("$date:"))return new Date(t.slice(6));if(t.startsWith("$bigint:"))return BigInt(t.slice(8));
return t==="$map:"?Map:t==="$set:"?Set:t.replace(/^\$\$/,"$")};try{return JSON.parse(e,e.includes('"$')?t:undefined)
}catch{return e}}const plainJSON=e=>JSON.stringify(e,(e,t)=>typeof t==="bigint"?String(t):t);function causes(e){
const t=[e];while(t.length<5&&Object(t.at(-1)).cause)t.push(Object(t.at(-1)).cause);return t}
const signalDigest=/^(NEXT_|DYNAMIC_SERVER_USAGE|BAILOUT_TO_C|HANGING_PROMISE_REJECTION)/;const isSignal=e=>causes(e
).some(e=>signalDigest.test(e?.digest)||e?.code==="NEXT_STATIC_GEN_BAILOUT"||e?.$$typeof===Symbol.for("react.postpone"))
const isNotFound=e=>causes(e).some(e=>/^NEXT_(NOT_FOUND|HTTP_ERROR_FALLBACK;404)/.test(e?.digest)||["P2025","PGRST116"
].includes(e?.code));const isBreakerOpen=e=>causes(e).some(e=>e?.code==="breaker_open");const unconnected=new RegExp([
"ERR_INVALID_URL|Invalid URL|Failed to parse URL|bad port|unknown scheme|includes credentials",
"ENOTFOUND|EAI_AGAIN|getaddrinfo|dns error",
"ECONNREFUSED|\\bconnect E[A-Z]+|UND_ERR_CONNECT_TIMEOUT|Connection ?Refused|FailedToOpenSocket|Unable to connect",
"tcp connect error|error trying to connect|\\(Connect\\)","cert|WRONG_VERSION_NUMBER|before secure TLS connection"
].join("|"),"i");const isUnconnected=e=>causes(e).some(e=>unconnected.test(`${e?.code} ${String(e?.message).replace(
/\w+:\/\/\S*/g,"")}`));function statusOf(e){return causes(e).flatMap(e=>[e?.statusCode,e?.status,e?.response?.status,
e?.response?.statusCode,e?.$metadata?.httpStatusCode,e?.errors&&e.code]).map(e=>typeof e==="string"?Number(e):e).find(
e=>Number.isInteger(e)&&e>=100&&e<600)}const prismaMistake=/^P2(?!024|028|036|037)\d{3}$/;
const sqlMistake=/^(2[23][\dA-Z]{3}|PGRST1\d\d)$/;const isBadQuery=e=>causes(e).some(e=>prismaMistake.test(e?.code
)||e?.code==="EENVELOPE"&&e.responseCode>=500||[e?.code,e?.sqlState].some(e=>typeof e==="string"&&sqlMistake.test(e)));
const isUnanswered=e=>causes(e).some(e=>["PrismaClientValidationError","ResponseAborted"].includes(e?.name));
const isRateLimit=e=>statusOf(e)===429||statusOf(e)===400&&causes(e).some(e=>e?.code==="rate_limit");
const isDisguisedOutage=e=>statusOf(e)===424||statusOf(e)===400&&isRateLimit(e);function isCallerError(e){if(
isDisguisedOutage(e))return false;const t=statusOf(e)??0;return t>=400&&t<500&&![408,425,429].includes(t)||isBadQuery(e
)||isUnanswered(e)}function outcomeOf({error:e,isMistake:t}){if(t!==false&&isUnanswered(e))return{outcome:"ignored"};if(
t??isBadQuery(e))return{outcome:"ignored",status:400};return{outcome:"failure",status:t===false||isDisguisedOutage(e
)?undefined:statusOf(e)}}function retryAfterOf(e){const t=e?.headers??e?.response?.headers;const n=Number(
typeof t?.get==="function"?t.get("retry-after"):t?.["retry-after"]);return n>0?Math.min(n,86400)*1e3:undefined}
function returnedError(e,t){const n=typeof e?.ok==="boolean"&&typeof e.status==="number"&&"headers"in e;
const r=!n&&e?.error&&"data"in e&&(e.data===null||typeof e.data==="object"&&!Array.isArray(e.data)&&Object.values(e.data
).every(e=>e===null));if(!(t?t(e):r||n&&(e.status>=500||e.status===429))){return undefined}const{name:s,message:o
}=describe(e?.error??e);return Object.assign(new Error(n?`The answer was ${e.status} ${e.statusText}`.trim():o),{
name:n?"Response":s,stack:"",headers:e?.headers,status:statusOf(e?.error)??statusOf(e),code:e?.error?.code})}
function joinedWithin(e,t){let n=e-2*(t.length-1);let r=n;for(const[s,o]of t.map(e=>e.length).sort((e,t)=>e-t).entries()
){r=Math.floor(n/(t.length-s));if(o>r)break;n-=o}return t.map(e=>shortened(e,r)).join(": ")}
const withoutParameters=e=>String(e).replace(/\nparams:[^]*?(?=\n {4}at |$)/,"");function describe(e,t=1e3){try{
const n=causes(e).flatMap(e=>[e,...Array.isArray(e?.errors)?e.errors.slice(0,5):[]]);const r=n.map(
e=>typeof e?.message==="string"?e.message||e.code:typeof e==="object"?plainJSON(e):String(e));const{name:s="Error",
constructor:o}=typeof e==="object"&&e||{};const a=n.map(e=>e?.stack??(e?.message&&plainJSON(e))).filter(e=>e);return{
name:shortened(s==="Error"&&e instanceof Error&&o.name||s,80),message:joinedWithin(t,[...new Set(r)].filter(e=>e).map(
withoutParameters)),detail:a.map(e=>shortened(withoutParameters(e),4e3/a.length)).join("\nCaused by: ")}}catch{return{
name:"Error",message:Object.prototype.toString.call(e),detail:""}}}function variable(e,t=false){try{
const n=t||typeof Deno==="undefined"||Deno.permissions.querySync({name:"env",variable:e}).state==="granted";
return n?process.env[e]:undefined}catch{return undefined}}const randomName=()=>globalThis.crypto?.randomUUID?.()??[
Date.now(),Math.random(),Math.random()].map(e=>e.toString(36).replace("0.","")).join("-");function currentRequest(){
const e=globalThis;try{return(e[Symbol.for("@next/request-context")]??e[Symbol.for("@vercel/request-context")])?.get?.()
}catch{return undefined}}function platformOf(n){const r=new Set;function warn(e,t=e){if(r.has(t)||r.size>=100)return;
r.add(t);console.warn(`Tribe: ${e}`)}function warnOfError(e,t){if(isSignal(t))return;const{name:n,message:r}=describe(t)
const{code:s}=Object(t);warn(`${e}: ${n}: ${r}`,[e,n,typeof s==="string"&&s,statusOf(t)].join())}function checkOptions(e
,t,n){const r=n.split(" ");for(const s of typeof t==="object"?Object.keys(t??{}):[String(t)]){if(!r.includes(s))warn(
`${e} ignores the option '${s}'; it knows ${r.join(", ")}`)}}const s=e=>e.catch(e=>warnOfError(
"work in the background failed",e)).catch(()=>undefined);function handOver(e){try{const t=n.waitUntil?n:currentRequest()
t?.waitUntil?.(e);return Boolean(t?.waitUntil)}catch{return false}}function inBackground(e){handOver(s(e))}
async function handOverOrFinish(e){const t=s(e);if(!handOver(t))await t}function batched(n,r){let s=[];let o=0;let a=0;
async function sendLater(){a=Math.max(o+n,clock());await sleep(Math.min(a-clock(),n));o=clock();const e=s;s=[];while(
e.length){let n=0;const t=e.findIndex((e,t)=>(n+=e.length)>3e5||t===1e3);await r(`[${e.splice(0,t>0?t:e.length)}]`)}}
return e=>{if(!s.length||clock()>a+1e3)inBackground(sendLater());if(s.length<1e4)s.push(JSON.stringify(e))}}return{
warn:warn,warnOfError:warnOfError,checkOptions:checkOptions,inBackground:inBackground,handOverOrFinish:handOverOrFinish,
batched:batched}}const placesMax=64;const placeTime=1e3;const waitersMax=5e4;const waiterTime=3e4;function makePlaces(){
const s=new Set;const o=new Set;function occupy(){const e={until:clock()+placeTime};s.add(e);return()=>{s.delete(e);
admit()}}function admit(){const e=clock();for(const t of s)if(t.until<=e)s.delete(t);for(const n of o){if(
s.size>=placesMax)break;remove(n).resolve(occupy())}}function remove(e){o.delete(e);clearTimeout(e.timer);return e}
function lookAgainLater(e,t){e.timer=after(placeTime,()=>{admit();if(!o.has(e))return;if(clock()<t)lookAgainLater(e,t
);else remove(e).reject(new TribeError(`this request has waited ${waiterTime} ms behind others`))})}return{take(r){
admit();if(s.size<placesMax)return occupy();return new Promise((e,t)=>{if(o.size>=waitersMax)throw new TribeError(
`${waitersMax} requests already wait in this process`);const n={target:r,resolve:e,reject:t};o.add(n);lookAgainLater(n,
clock()+waiterTime)})},dismiss(e,t){for(const n of o)if(n.target===e)remove(n).reject(new TribeError(t))}}}
const connectionTime=3e3;const lateTime=5e3;const cutOffTime=1e4;class ConnectionCut extends Error{}
const readAnswer=async e=>({status:e.status,headers:e.headers,text:await e.text()});function checkServes({status:e,
headers:t,text:n}){if(e===503&&/^(draining|joining|refused)|"code":"draining"/.test(n)){throw new Error(
"it does not serve now")}const r=t.get("Content-Type")?.includes("html")&&!t.has("Cache-Status");if(r&&e!==413
)throw new Error(`a web page came back, with status ${e}`);if(e>=502&&!t.get("Content-Type")?.includes("json"
)&&!n.startsWith("filling")){throw new Error(`a proxy answered with status ${e}`)}}function lateAnswer(e,t){
const n=after(lateTime,t);return e.then(readAnswer).catch(()=>undefined).finally(()=>clearTimeout(n))}function connect(t
){const e=platformOf(t);const{warn:u,inBackground:d}=e;const l=makePlaces();let n;let g;e.checkOptions("createTribe",t,
"url token waitUntil");function allNodes(){if(n)return n;g=(t.token??variable("TRIBE_TOKEN",t.url===undefined))?.trim();
if(g&&/[^ -~]/.test(g)){u("TRIBE_TOKEN has a character that no token has, and is not sent");g=undefined}const e=(
t.url??variable("TRIBE_URL",true)??"").split(",");return n=e.map(e=>e.trim().replace(/\/+$/,"")).filter(e=>e).map(e=>({
url:e.includes("://")?e:`http://${e}`,idle:[],distance:0,failingSince:0,askAgainAt:0,doubtedUntil:0}))}
async function exchange(e,t,n,r){let s=clock();e.idle=e.idle.filter(e=>s-e<connectionTime);const o=e.idle.pop(
)===undefined;const a=(!e.failingSince&&r.patience||250)+(o?750:0);const i=a+e.distance*(o?3:1)+(r.wait??0);
const c=new AbortController;const u=()=>new Error(`no answer in ${i} ms`);const l=()=>c.abort(u());let d=l;
function rethrow(e){const t=!c.signal.aborted&&!isSignal(e)&&!isUnconnected(e);throw t?new ConnectionCut("",{cause:e}):e
}if(r.signal?.aborted)l();r.signal?.addEventListener("abort",l);let f;let h=false;function startTimer(){s=clock();
f=after(i/2,()=>{const e=clock()+i/2;f=after(i/2,()=>{f=after(clock()>e+100?a:0,d)})})}try{const m=fetch(e.url+n,{
method:t,headers:{"X-Request-Timeout":`${Math.round(a*.8)}ms`,...g&&{Authorization:`Bearer ${g}`},
...r.body!==undefined&&{"Content-Type":"application/json"},...r.headers},...r.body!==undefined&&{body:r.body},
get signal(){if(f===undefined&&!h)startTimer();return c.signal},cache:"no-store"});const p=await new Promise((e,t)=>{
m.catch(rethrow).then(e,t);d=()=>{t(u());if(r.onGivenUp)r.onGivenUp(lateAnswer(m,l));else l()}});clearTimeout(f);
f=after(1e4,l);const w=await readAnswer(p).catch(rethrow);checkServes(w);e.idle.push(clock());e.distance=Math.max(
Math.min(e.distance||500,clock()-s),1);e.failingSince=0;return w}finally{h=true;clearTimeout(f);
r.signal?.removeEventListener("abort",l)}}async function askNow(n,e,r,s){for(let t=n.distance>0;;t=false){try{
return await exchange(n,e,r,s)}catch(e){if(isSignal(e))throw e;const{message:o}=describe(e);const a=`${n.url.replace(
/\/\/.*@/,"//")}: ${o.replace(/\/\/\S*@/,"//")}`;if(s.signal?.aborted)throw new TribeError(a);n.idle=[];
const i=e instanceof ConnectionCut;if(i)s.onGivenUp?.(Promise.resolve(undefined));if(t&&i)continue;const c=clock();
n.failingSince||=c;n.askAgainAt=c+Math.min(Math.max(c-n.failingSince,500),1e4);if(!n.distance||/cert/i.test(o))u(
`cannot reach ${a}`,n.url);l.dismiss(n,a);throw new TribeError(a)}}}async function askNode(e,t,n,r){
const s=r.wait?undefined:l.take(e);const o=typeof s==="object"?await s:s;try{return await askNow(e,t,n,r)}finally{o?.()}
}async function ask(e,t,n={}){const r=allNodes();if(!r.length)throw new TribeError("TRIBE_URL is not set",0,"no_url");
const s=r.filter(e=>e.failingSince);for(const u of s.filter(e=>e.askAgainAt<clock())){u.askAgainAt=clock()+1e4;d(
askNode(u,"GET","/readyz",{}).catch(()=>undefined))}let o="none did lately";let a;const i=clock();const c=r.filter(
e=>!e.failingSince).sort((e,t)=>Number(e.doubtedUntil>i)-Number(t.doubtedUntil>i));for(const u of[...c,...n.insist?s:[]]
){try{const l=await askNode(u,e,t,n);if(l.status!==503||problemOf(l).code!=="no_quorum")return l;a=l;
u.doubtedUntil=clock()+cutOffTime}catch(e){if(!(e instanceof TribeError))throw e;o=e.message;if(n.signal?.aborted)break}
}if(a)return a;throw new TribeError(`No Tribe node answers (${o})`)}async function tryToAsk(e,t,n){const r=await ask(e,t
,n).catch(e=>{if(isSignal(e))throw e;return undefined});if(!r||r.status<400||[404,409].includes(r.status))return r;
const{status:s,code:o,message:a}=problemOf(r);if(s<500)u(`a node refuses ${e} ${t.replace(/\?.*/,"")}: ${a}`,o+s);
return undefined}return{...e,ask:ask,tryToAsk:tryToAsk,hasNodes:()=>allNodes().length>0}}function problemOf({status:e,
text:t}){let n={};try{n=Object(JSON.parse(t))}catch{}const{title:r="Refused",detail:s="no reason given",
code:o="unknown",errors:a=[]}=n;const i=a.map(e=>`${e.pointer??e.parameter??e.header??""} ${e.detail}`.trim());
return new TribeError(`${e} ${r}: ${i.join("; ")||s}`,e,o)}const batchKeysMax=100;const keyBytesMax=512;
const batchTime="50ms";const batchPause=1e4;function keyInBatch(e){const t=segment(e);const n=!/^\.{0,2}$/.test(t
)&&t.replace(/%../g,"%").length<=keyBytesMax;return n?decodeURIComponent(t):undefined}function textFromBase64(e){
const t=atob(e);if(!/[\x80-\xff]/.test(t))return t;const n=new Uint8Array(t.length);for(let e=0;e<n.length;e++)n[e
]=t.charCodeAt(e);return(new TextDecoder).decode(n)}function answerOfHit({value:e,ttl:t}){
const n=t===null?"":`; ttl=${Math.floor(inMilliseconds(t,"ttl")/1e3)}`;return{status:200,headers:new Headers({
"Cache-Status":`tribe; hit${n}`}),text:textFromBase64(e)}}function readsOver({ask:r}){const c=new Map;let u=0;
async function send(e){const{status:t,text:n}=await r("POST","/v1/cache/batch",{body:JSON.stringify({operations:e.map(
e=>({op:"get",key:e}))}),headers:{"X-Request-Timeout":batchTime}});if(t===200)return JSON.parse(n).results;u=clock(
)+batchPause;return[]}function begin(e){const t=[];const n=Promise.resolve().then(()=>{c.delete(e);
return t.length>1?send(t):[]});const r={keys:t,results:n};c.set(e,r);return r}return async function readTogether(e){
const t=keyInBatch(e);if(t===undefined||clock()<u)return undefined;const n=currentRequest();const r=c.get(n);const{
keys:s,results:o}=r&&r.keys.length<batchKeysMax?r:begin(n);const a=s.push(t)-1;try{const i=(await o)[a];
return i?.status===200&&!i.contentEncoding?answerOfHit(i):undefined}catch{return undefined}}}
const leaseField="X-Tribe-Refresh";const loadTime=2e4;const memoryMax=8e6;const memoryTime=6e4;const batchValueMax=16e3;
function cacheOver(e){const{tryToAsk:c,inBackground:u,handOverOrFinish:i,hasNodes:a,warn:o,checkOptions:l}=e;
const t=readsOver(e);const s=new Map;let d=0;const f=new Map;let h=0;function forget(e){d-=s.get(e)?.text.length??0;
s.delete(e)}function remember(e,t,n){forget(e);s.set(e,{text:t,until:clock()+(a()?Math.min(n,memoryTime):n)});
d+=t.length;for(const r of s.keys()){if(d<=memoryMax)break;forget(r)}}function recall(e){const t=s.get(e);
return t&&t.until>clock()?t.text:undefined}function rememberAnswer(e,{headers:t,text:n}){const r=/ttl=(-?\d+)/.exec(
t.get("Cache-Status")??"")?.[1];remember(e,n,r===undefined?Infinity:Number(r)*1e3)}const m=e=>(s.get(e)?.text.length??0
)>batchValueMax?undefined:t(e);function readOptions(t,e){l(t,e,"ttl stale tags");try{const n=inMilliseconds(
e.ttl??Infinity,"ttl");const r=inMilliseconds(e.stale??0,"stale");if(n<=0)throw new Error(
`ttl: ${e.ttl} is over at once`);const s=[n<Infinity&&`ttl=${spanText(n)}`,n<Infinity&&r>0&&`stale=${spanText(Math.min(r
,3650*864e5))}`,e.tags?.length&&`tags=${[e.tags].flat().map(segment)}`];return{ttl:n,query:s.filter(e=>e).join("&")}
}catch(e){o(`${t} caches nothing: ${describe(e).message}`);return undefined}}function textOf(e){try{return encode(e,true
,o).text}catch(e){o(`cannot cache this value: ${describe(e).message}`);return undefined}}const p=(e,t)=>c("DELETE",
`/v1/cache/${segment(e)}/refresh`,{headers:{[leaseField]:t},insist:true});async function store(e,t,{query:n},r){
const s=await c("PUT",`/v1/cache/${segment(e)}?${n}`,{body:t,patience:1e3,...r&&{headers:{[leaseField]:r}}});if(r&&!s
)await p(e,r);return s!==undefined&&s.status<300}async function loadAndStore(e,t,n,r){const s=h;let o;try{
const a=await t();if(returnedError(a))return()=>a;o=textOf(a);if(o===undefined)return()=>a}finally{if(r&&o===undefined
)await i(p(e,r))}if(h===s)remember(e,o,n.ttl);if(r)await i(store(e,o,n,r));return()=>decode(o)}async function refresh(e,
t,n,r){try{const s=(await loadAndStore(e,t,n,r))();const o=returnedError(s);if(o&&statusOf(o)!==404)throw o;if(
!o&&s!==undefined)return}catch(o){if(!isNotFound(o))throw o}forget(e);await c("DELETE",`/v1/cache/${segment(e)}`,{
patience:1e3})}async function findOrLoad(n,e,t){let r=false;function onGivenUp(e){r=true;u(e.then(async e=>{
const t=e?.headers.get(leaseField);if(t)await p(n,t)}))}const s=`/v1/cache/${segment(n)}?refresh=${spanText(loadTime)}`;
let o=await m(n)??await c("GET",s,{onGivenUp:onGivenUp});if(o?.status===404&&!o.headers.has(leaseField)&&!r){o=await c(
"GET",`${s}&wait=${spanText(loadTime)}`,{wait:loadTime,onGivenUp:onGivenUp})}const a=o?.headers.get(leaseField);if(
o?.status===200){const{text:i}=o;rememberAnswer(n,o);if(a)u(refresh(n,e,t,a));return()=>decode(i)}
const i=o?undefined:recall(n);return i===undefined?loadAndStore(n,e,t,a):()=>decode(i)}function share(e,t,n=false){
const r=f.get(e);const s=(r?.until??0)-clock();if(r&&s>0){const a=r.found.catch(e=>isSignal(e)?t():Promise.reject(e));
return n?a:within(s+10,a,()=>share(e,t,true))}const o=t().finally(()=>{if(f.get(e)?.found===o)f.delete(e)});f.set(e,{
found:o,until:clock()+loadTime});return o}function hasChanged(e){h++;for(const t of e===undefined?[...s.keys()]:[e]
)forget(t);if(e===undefined)f.clear();else f.delete(e)}async function remove(e,t){const n=await c("DELETE",e,{
patience:t===undefined?5e3:2e3,insist:true});hasChanged(t);return n?n.status<300:!a()}return{async cacheWithRefresh(e,t,
n={}){const r=readOptions("cacheWithRefresh",n);return r?(await share(e,()=>findOrLoad(e,t,r)))():t()},async get(e){
const t=await m(e)??await c("GET",`/v1/cache/${segment(e)}`);if(t?.status===200)rememberAnswer(e,t);else if(t)forget(e);
const n=t?.status===200?t.text:recall(e);return n===undefined?null:decode(n)},async set(e,t,n={}){const r=readOptions(
"set",n);const s=textOf(t);if(!r||s===undefined)return false;const o=await store(e,s,r);hasChanged(e);remember(e,s,r.ttl
);return o||!a()},del:e=>remove(`/v1/cache/${segment(e)}`,e),async invalidate(e){l("invalidate",e,"tag prefix");
const t=e.prefix===undefined?[]:[`prefix=${segment(e.prefix)}`];const n=e.tag===undefined?[t]:[...new Set([e.tag].flat()
)].map(e=>[`tag=${segment(e)}`,...t]);const r=await Promise.all(n.map(e=>remove(`/v1/cache?${e.join("&")}`)));
return r.every(e=>e)}}}const restartTime=2e3;const typedTag="tribe:typed";const payloadOf=({payload:e,tags:t}
)=>t?.includes(typedTag)?decode(JSON.stringify(e)):e;const isPassing=e=>e instanceof TribeError&&(
e.status>=500||e.status===429||["unreachable","idempotency_key_in_flight"].includes(e.code));function uniqueOf(e){if(
typeof e!=="object"||!e)return{key:e,until:"finished"};const{until:t="finished",...n}=e;if(t==="finished"||t==="started"
)return{...n,until:t};return{...n,until:"window",window:spanText(inMilliseconds(t,"unique.until"))}}
function jobRequestsOver({ask:a}){const o=new Set;async function insist(e,t,n,r={}){const s=t&&{body:JSON.stringify(t)};
for(let t=100;;t=Math.min(t*2,2e3)){try{const o=await a(r.method??(s?"POST":"GET"),e,{patience:5e3,...r,...s,insist:true
});if(o.status>=300)throw problemOf(o);return JSON.parse(o.text||"{}")}catch(e){if(!isPassing(e)||clock(
)+t>n||r.signal?.aborted)throw e}await sleep(t*(.5+Math.random()/2))}}async function askQueue(t,e,n,r){try{
const s=await insist(e,n,clock()+(o.has(t)?0:restartTime),r);o.delete(t);return s}catch(e){if(isPassing(e))o.add(t);
throw e}}return{insist:insist,askQueue:askQueue}}function jobsOver({warn:i},{insist:d,askQueue:c}){const s=(e,t,n)=>d(e,
t,clock()+restartTime,n).catch(e=>{if(e instanceof TribeError&&[404,409].includes(e.status))return null;throw e});
const o=(e,t,n,r=0)=>s(`/v1/jobs/${segment(e)}${t}`,n,{wait:r});const f=(e,t="default")=>`/v1/queues/${segment(t
)}/schedules/${segment(e)}`;function jobOf(e,t,{delay:n,unique:r,...s}){if(s.runAt instanceof Date&&Number.isNaN(
+s.runAt))throw optionError("runAt is an invalid Date");const{text:o,hasTypes:a}=encode(t,false,i);warnOfLosses([
s.onComplete,s.onDead],i);return{type:e,payload:t,...s,...a&&{payload:JSON.parse(o),tags:[...s.tags??[],typedTag]},
...n!==undefined&&{delay:spanText(Math.max(inMilliseconds(n,"delay"),0))},...r!==undefined&&{unique:uniqueOf(r)}}}
return{async enqueue(e,t,{idempotencyKey:n,...r}={}){const s=`/v1/jobs${n?"":"?keyFor=10m"}`;const o=n?String(n
).replace(/[^ -~]+/g,segment):newKey();const{id:a,duplicate:i}=await c(r.queue??"default",s,jobOf(e,t,r),{headers:{
"Idempotency-Key":o}});return{id:a,duplicate:i===true}},async schedule(e,t,n,r,s={}){const{queue:o,timeZone:a,misfire:i,
...c}=s;const u={cron:t,timeZone:a,misfire:i,job:jobOf(n,r,c)};const{next:l}=await d(f(e,o),u,clock()+restartTime,{
method:"PUT"});return{next:l}},unschedule:async(e,t={})=>await s(f(e,t.queue),undefined,{method:"DELETE"})!==null,
async getJob(e,t={}){const n=Math.max(inMilliseconds(t.wait??0,"wait"),0);const r=e?await o(e,n?`?wait=${spanText(n
)}`:"",undefined,n):null;return r&&{...r,payload:payloadOf(r)}},cancelJob:async e=>await o(e,"/cancel",{})!==null,
retryJob:async e=>await o(e,"/retry",{})!==null}}const newKey=()=>`${Date.now().toString(36)}-${randomName()}`;
const bytesOf=e=>Uint8Array.from(atob(e),e=>e.charCodeAt(0));function sha256(e,t){const n=e.length+t.length;
const r=new Uint8Array(Math.ceil((n+9)/64)*64);r.set(e);r.set(t,e.length);r[n]=128;const l=new DataView(r.buffer);
l.setUint32(r.length-8,n/2**29);l.setUint32(r.length-4,n*8);const s=[];for(let t=2;s.length<64;t++)if(s.every(e=>t%e)
)s.push(t);const d=Int32Array.from(s,e=>Math.cbrt(e)%1*2**32);const f=Int32Array.from(s.slice(0,8),e=>Math.sqrt(e
)%1*2**32);const h=(e,t)=>e>>>t|e<<32-t;const m=new Int32Array(64);for(let u=0;u<r.length;u+=64){for(let e=0;e<16;e++)m[
e]=l.getInt32(u+4*e);for(let e=16;e<64;e++){const p=m[e-15],w=m[e-2];m[e]=m[e-16]+(h(p,7)^h(p,18)^p>>>3)+m[e-7]+(h(w,17
)^h(w,19)^w>>>10)}let[t=0,n=0,r=0,s=0,o=0,a=0,i=0,c=0]=Array.from(f);for(let e=0;e<64;e++){const g=c+(h(o,6)^h(o,11)^h(o
,25))+(o&a^~o&i)+d[e]+m[e];const y=(h(t,2)^h(t,13)^h(t,22))+(t&n^t&r^n&r);c=i;i=a;a=o;o=s+g|0;s=r;r=n;n=t;t=g+y|0}f.set(
[t,n,r,s,o,a,i,c].map((e,t)=>e+f[t]))}return new Uint8Array(32).map((e,t)=>f[t>>2]>>>24-t%4*8)}function isHMAC(r,e,t){
const n=new Uint8Array(64);n.set(e.length>64?sha256(e.subarray(0,64),e.subarray(64)):e);const s=sha256(n.map(e=>e^92),
sha256(n.map(e=>e^54),t));return e.length>0&&!s.reduce((e,t,n)=>e|t^r[n],0)}async function isSigned(t,e,n){const[r,s,o
]=["id","timestamp","signature"].map(e=>t.get(`webhook-${e}`)??"");if(!(Math.abs(Date.now()/1e3-+s)<300))return false;
const a=(new TextEncoder).encode(`${r}.${s}.${e}`);const i=globalThis.crypto?.subtle;for(const[,c]of n.matchAll(
/whsec_([\w+/=]+)/g)){const u=bytesOf(c);const l=await i?.importKey("raw",u,{name:"HMAC",hash:"SHA-256"},false,["verify"
]);for(const[,d]of o.matchAll(/v1,([a-z\d+/]{43}=)/gi)){const f=bytesOf(d);if(l?await i.verify("HMAC",l,f,a):isHMAC(f,u,
a))return true}}return false}const workOptions="queue concurrency lease timeout isFailure keepResult waitsForBreakers";
const resultMax=65536;const pauseMax=1e4;function workersOver({warn:k,checkOptions:o},{insist:l,askQueue:O}){
function kept(e){try{const t=plainJSON(e)??"null";if((new TextEncoder).encode(t).length>resultMax)throw new Error(
"it has more than 64 KiB");warnOfLosses(e,k);return{result:JSON.parse(t)}}catch(e){k(
`the result of a job is not kept: ${describe(e).message}`);return{}}}async function attempt(e,t,n){const{token:r,
payload:s,...o}=e;try{const a=await limited(t.timeout,n,()=>t.handler(payloadOf(e),{...o,signal:n.signal}));
const i=returnedError(a,t.isFailure);if(i)throw i;return{word:"complete",report:t.keepResult?kept(a):{}}}catch(i){if(
isSignal(i)){k(`the handler of '${e.type}' ended with a signal of Next.js, so its job stays in the queue`);return{
word:"release",report:{retryIn:"1m"},error:i}}const{name:c,...u}=describe(i);if(isBreakerOpen(i)&&t.waitsForBreakers){
return{word:"release",report:{retryIn:"5s"}}}const l=Object(i).isDiscard===true||c==="Discard";return{word:"fail",
report:{error:{class:c,...u},...l&&{retry:false}},error:i}}}async function perform(e,t){const{token:n}=e;const{lease:r
}=t;const s=`/v1/jobs/${segment(e.id)}`;const o=new AbortController;let a=clock();const i=setInterval(()=>{l(
`${s}/extend`,{token:n,lease:spanText(r)},clock()+r/3).then(()=>{a=clock()},e=>{if([404,409].includes(e.status)||clock(
)>a+r)o.abort()})},r/3);const c=await attempt(e,t,o).finally(()=>clearInterval(i));const u=await l(`${s}/${c.word}`,{
token:n,...c.report},clock()+r).then(()=>true,()=>false);return{...c,isNoted:u}}async function isHeldBack(t,n){
const r=await l(`/v1/queues/${segment(t)}`,undefined,0).catch(e=>{if(e.status!==404)throw e});if(
!r||r.paused||r.breakerState==="open")return false;const e=r.rate||r.concurrency||r.breakerState==="half_open";for(
const s of e?["held","ready"]:["held"]){for(let e=r.counts?.[s]?"":undefined;e!=null;){const o=new URLSearchParams({
queue:t,type:n,state:s,limit:"1",...e&&{cursor:e}});const a=await l(`/v1/jobs?${o}`,undefined,0);if(a.items.length
)return true;e=a.next}}return false}async function work(t,e,n,r){const{queue:s="default",concurrency:o=1,max:a=Infinity
}=n;const i=inMilliseconds(n.lease??"30s","lease");const c={...n,handler:e,lease:i,timeout:inMilliseconds(
n.timeout??Infinity,"timeout")};const u=r?Infinity:clock()+inMilliseconds(n.time??"50s","time");const l=`${variable(
"HOSTNAME")||"client"}-${randomName().slice(-6)}`;const d={done:0,failed:0};const f=new Set;let[h,m,p]=[0,0,false];let w
function start(e){const r=perform(e,c).then(({word:e,error:t,isNoted:n})=>{f.delete(r);if(e==="release")w??=t;else d[
n&&e==="complete"?"done":"failed"]++;if(isRateLimit(t))m=clock()+Math.min(retryAfterOf(t)??1e3,pauseMax)});f.add(r);h++}
while(h<a&&Math.max(clock(),m)<u&&!r?.aborted){if(m>clock())await sleep(m-clock());const g=f.size>0;
const y=r?2e4:p?Math.max(0,Math.min(1e3,Math.ceil(u-clock()))):0;let e=[];try{({jobs:e}=await O(s,`/v1/queues/${segment(
s)}/lease`,{worker:l,types:[t],max:Math.min(o-f.size,a-h,1e3),lease:spanText(i),wait:spanText(y)},{wait:y,signal:r}));
p=!e.length&&!r&&await isHeldBack(s,t)}catch(e){if(!r&&!h)throw e;if(isSignal(e))w=e;if(!r||r.aborted)break;if(
!isPassing(e))k(`the worker for '${t}' gets no jobs: ${describe(e).message}`);await sleep(1e3)}e.forEach(start);
const b=!e.length&&!r&&!p;if(b&&!g)break;if(f.size&&(b||f.size>=o))await Promise.race(f)}await Promise.all(f);if(w&&!r
)throw w;return d}return{processQueue(e,t,n={}){o("processQueue",n,`${workOptions} max time`);return work(e,t,n)},
receive:(m,p={})=>async e=>{const t=await e.text();const n=p.key??variable("TRIBE_SIGNING_KEY",true);if(!n)k(
"receive refuses all jobs: set TRIBE_SIGNING_KEY");if(!n||!await isSigned(e.headers,t,n))return new Response(
"Wrong signature",{status:401});const r=JSON.parse(t);if(r.type==="tribe.test")return new Response("{}");if(
!Object.keys(m).includes(r.type))return new Response(`No handler for '${r.type}'`,{status:501});const s={...p,handler:m[
r.type],lease:0};const o=inMilliseconds(p.timeout??Infinity,"timeout");const a=new AbortController;const i=()=>a.abort(
e.signal.reason);if(e.signal?.aborted)i();e.signal?.addEventListener("abort",i);const{word:c,report:u,error:l
}=await attempt(r,{...s,timeout:o},a);e.signal?.removeEventListener("abort",i);if(isSignal(l))throw l;const{result:d,
retry:f}=Object(u);const h=retryAfterOf(l);return new Response(JSON.stringify(c==="complete"?d:u),{
status:c==="complete"?200:f===false?410:500,headers:h?{"Retry-After":`${Math.ceil(h/1e3)}`}:{}})},worker(t,e,n={}){o(
"worker",n,workOptions);const r=new AbortController;const s=work(t,e,n,r.signal).catch(e=>k(
`the worker for '${t}' cannot start: ${describe(e).message}`));return{async stop(){r.abort();await s}}}}}
const verdictTime=5e3;const doubtTime=200;const ownRule={calls:20,window:3e4,inARow:5,openFor:5e3};function ownBreaker(
){let s=[];let o={since:0,count:0};let a=0;return{acquire(){if(clock()<a)return{allow:false};if(a)a=clock(
)+ownRule.openFor;return{allow:true,isProbe:a>0}},note(e){const t=clock();if(!e&&a){a=0;s=[]}o={since:o.count?o.since:t,
count:e?o.count+1:0};s=[...s,{at:t,failed:e}].slice(-ownRule.calls).filter(e=>t-e.at<ownRule.window);
const n=s.length===ownRule.calls&&s.filter(e=>e.failed).length*2>=s.length;
const r=o.count>=ownRule.inARow&&t-o.since>ownRule.window;if(n||r)a=t+ownRule.openFor}}}function ownProbes(){
const n=new Set;let r=false;return{letCallsPass:()=>r&&[...n].some(e=>clock()<e.until),begin(e){const t={until:clock()+e
};n.add(t);return e=>{n.delete(t);r||=e}},reset(){n.clear();r=false}}}function makeBreaker(l,e,d){const{tryToAsk:s,
batched:t,checkOptions:f,inBackground:n,warn:r,warnOfError:h}=e;const o=`/v1/breakers/${segment(l)}`;const m=ownBreaker(
);const p=ownProbes();let a={state:"",heardAt:0,deniedUntil:0};let w;let g=0;function hear(e){if(
e?.status!==200||!e.headers.get("Content-Type")?.includes("json"))return undefined;const t=JSON.parse(e.text);const{
state:n,retryAfter:r="5s"}=t;const s=clock();const o=n==="open"||n==="forced_open"||t.allow===false;a={state:n,
heardAt:s,deniedUntil:o?s+inMilliseconds(r,"retryAfter"):0};w=t.slowAfter&&inMilliseconds(t.slowAfter,"slowAfter");if(
n==="closed")p.reset();return{...t,isProbe:n==="half_open"}}const y=t(200,async e=>{hear(await s("POST",`${o}/report`,{
body:`{"reports":${e}}`}))});const i=e=>n(e.then(async e=>{const{state:t,token:n}=JSON.parse(e?.status===200?e.text:"{}"
);if(t!=="half_open"||!n)return;const r=JSON.stringify({reports:[{token:n,outcome:"ignored",duration:spanText(0)}]});
await s("POST",`${o}/report`,{body:r,insist:true})}));async function askPermission(){const e=clock();const t=e-a.heardAt
const n=t<verdictTime&&e<a.deniedUntil;if(p.letCallsPass()&&(!n||a.state==="half_open"))return{allow:true};if(n)return{
allow:false};const r=t<(a.heardAt<g+1e3?doubtTime:verdictTime);if(r&&["closed","disabled","observe"].includes(a.state)
)return{allow:true};return hear(await s("POST",`${o}/acquire`,{onGivenUp:i}))??m.acquire()}function watch({token:r,
isProbe:o}){const a=performance.now();const i=o?p.begin(w||ownRule.openFor):undefined;let c=false;function report(e,t){
if(e==="failure"||e==="running")g=clock();const n=spanText(Math.min(performance.now()-a,864e5));y({outcome:e,duration:n,
...t,...r?{token:r}:{local:true},...c&&{wasRunning:c}})}const u=w&&after(w,()=>{report("running");c=true});return e=>{
clearTimeout(u);const t=isBreakerOpen(e?.error);i?.(t);if(t||isSignal(e?.error)){if(o||c)report("ignored");return}
d.operation(l,!e,performance.now()-a);if(!e){m.note(false);return report("success")}const{outcome:n,status:r}=outcomeOf(
e);if(n==="failure"||r)m.note(!(e.isMistake??isCallerError(e.error)));const s=retryAfterOf(e.error);report(n,{
class:describe(e.error).name,status:r,retryAfter:s&&spanText(s)})}}function classify(e,t){try{return t?.isCallerError?.(
e)}catch(e){r(`isCallerError threw: ${describe(e).message}`,"isCallerError");return undefined}}async function call(e,t,n
){f("a breaker",n??{},"timeout throwCallerErrors throwIfTried isCallerError isFailure");const r=inMilliseconds(
n?.timeout??Infinity,"timeout");const s=await askPermission();if(!s.allow){if(t!==undefined)return t;
throw new TribeError(`The circuit breaker '${l}' is open`,503,"breaker_open")}const o=watch(s);try{
const a=new AbortController;const i=await limited(r,a,()=>n?e(a.signal):e());const c=returnedError(i,n?.isFailure);o(
c&&{error:c,...n?.isFailure&&{isMistake:false}});return i}catch(c){const u=classify(c,n);o({error:c,isMistake:u});if(
t===undefined||isSignal(c)||n?.throwIfTried)throw c;if(n?.throwCallerErrors&&(u??isCallerError(c)))throw c;h(
`the breaker '${l}' gave its fallback`,c);return t}}return{call:call}}function breakersOver(n,r){const s=new Map;
function breaker(e){const t=s.get(e)??makeBreaker(e,n,r);s.set(e,t);return t}return{breaker:breaker,
safeStripeCall:breaker("stripe").call,safeEmailCall:breaker("email").call,safeDatabaseCall:breaker("database").call}}
const labelsMax=10;const labelName=/^(?!__|metric$)[a-zA-Z_]\w{0,63}$/;const figureMax=1e15;const outgoingOf=e=>[e,
e?.raw].find(e=>typeof e?.statusCode==="number"&&typeof e.once==="function");function metricsOver({tryToAsk:t,batched:e,
inBackground:c,warn:u}){const l=e(1e3,e=>t("POST","/v1/metrics/events",{body:`{"events":${e}}`,patience:1e3}));
const d=e=>shortened(e,80)||"unknown";const r=e=>Math.min(Math.max(Number(e),0),864e5)/1e3||0;
const s=e=>e>=100&&e<600?Math.floor(Number(e)):500;function reportOwn(e,t,n,r){const s=`the ${e} '${d(t)}'`;if(!(
Math.abs(n)<=figureMax)||e==="counter"&&n<0){return u(`${s} ignores the value ${n}`,`${s} value`)}
const o=Object.entries(r??{}).filter(([,e])=>e!==undefined);const a=o.filter(([e])=>labelName.test(e)).slice(0,labelsMax
);for(const[i]of o.filter(e=>!a.includes(e))){u(
`${s} ignores the label '${i}': it takes ${labelsMax} names of letters, digits and _, except 'metric'`)}l({kind:e,
name:d(t),value:n,labels:Object.fromEntries(a.map(([e,t])=>[e,d(t)]))})}const f={request:(e,t,n)=>l({kind:"request",
route:d(e),status:s(t),duration:r(n)}),query:e=>l({kind:"query",duration:r(e)}),user:e=>l({kind:"user",id:d(e)}),error(e
,t){if(isSignal(e))return;const{name:n,message:r}=describe(e,500);l({kind:"error",class:d(n),message:r,...t&&{route:d(t)
}})},operation:(e,t,n)=>l({kind:"operation",name:d(e),outcome:t?"success":"failure",duration:r(n)}),count:(e,t=1,n
)=>reportOwn("counter",e,Number(t),n),gauge:(e,t,n)=>reportOwn("gauge",e,Number(t),n),timing:(e,t,n)=>reportOwn("timing"
,e,r(t),n)};const a=new WeakMap;async function countAtClose(t,n,e){const r=performance.now();const s=a.get(t)??{route:n,
hasThrown:false};s.route=n;if(!a.has(t)){a.set(t,s);const o=new Promise(e=>t.closed?e():t.once("close",e));c(o.then((
)=>{const e=s.hasThrown&&!t.headersSent?500:t.statusCode;f.request(s.route,e,performance.now()-r)}))}try{return await e(
)}catch(e){if(!s.hasThrown)f.error(e,n);s.hasThrown||=!isSignal(e);throw e}}function withMetrics(s,i){return async(...o
)=>{const e=outgoingOf(o[1]);if(e)return countAtClose(e,i??routeOf(String(Object(o[0]).url),{}),()=>s(...o));
const a=performance.now();function count(n,r){const s=performance.now()-a;const e=e=>{const t=i??routeOf(String(Object(
o[0]).url),Object(e));if(r)f.error(r.error,t);f.request(t,n,s)};const t=i===undefined&&Object(o[1]).params;c((async(
)=>e(t?.then?await within(100,t,()=>({})):t))())}try{const t=await s(...o);count(Object(t).status??200);return t}catch(e
){if(!isSignal(e))count(500,{error:e});const[,n,r]=/^NEXT_(REDIRECT|NOT_FOUND|HTTP)[^]*?(?:;(\d{3});?)?$/.exec(Object(e
).digest)??[];if(n)count(Number(r??(n==="REDIRECT"?307:404)));throw e}}}return{track:f,withMetrics:withMetrics}}
const idLike=/^(\d+|[\da-f]{8}-[\da-f-]{27}|[\da-f]{24,}|(?=.*\d)([a-z\d]{20,}|[a-z]+_[a-z\d]{14,}))$/i;
function routeOf(e,t){const r=e.replace(/^\w+:\/\/[^/]+|[?#].*/g,"").split("/");let s=r.length;for(const[o,a
]of Object.entries(t).reverse()){const i=[a].flat().map(e=>unescaped(String(e)));let n=i.length?s-i.length:-1;while(
n>=0&&i.some((e,t)=>unescaped(r[n+t])!==e))n--;if(n<0)continue;r.splice(n,i.length,`:${o}${Array.isArray(a)?"*":""}`);
s=n}return r.map(e=>idLike.test(e)?":id":e).join("/")||"/"}function unescaped(e){try{return decodeURIComponent(e)}catch{
return e}}const adminRoutes={"/api/health":["GET","HEAD"],"/api/admin/metrics":["GET","HEAD"],
"/api/admin/circuit-breakers":["GET","HEAD","POST"]};const respond=(e,t)=>new Response(
typeof t==="string"?t:JSON.stringify(t),{status:e,headers:{"Content-Type":"application/json","Cache-Control":"no-store"}
});const adminOver=({ask:l,warn:d})=>u=>async e=>{const{pathname:t}=new URL(e.url);const n=Object.keys(adminRoutes
).find(e=>t.replace(/\/$/,"").endsWith(e));if(!n)return respond(404,{error:"Not found"});if(!adminRoutes[n].includes(
e.method))return respond(405,{error:"Method not allowed"});const r=await u(e)===true;if(!r&&n!=="/api/health"
)return respond(403,{error:"For administrators only"});const s=e.method==="POST";if(s&&!e.headers.get("Content-Type"
)?.startsWith("application/json")){return respond(415,{error:"Send Content-Type: application/json"})}try{
const o=await l(s?"POST":"GET",n,{patience:3e3,insist:true,...s&&{body:await e.text()}});if([401,403].includes(o.status)
)throw problemOf(o);if(r)return respond(o.status,o.text);const{status:a,score:i}=JSON.parse(o.text);return respond(
o.status,{status:i===undefined?"unknown":a,score:i})}catch(e){if(isSignal(e))throw e;const{message:c}=describe(e);d(
`${n} cannot be served: ${c}`,n);return respond(503,{status:"unknown",...r&&{error:c}})}};export function createTribe(
e={}){const t=connect(e);const n=metricsOver(t);const r=jobRequestsOver(t);return{...cacheOver(t),...jobsOver(t,r),
...workersOver(t,r),...breakersOver(t,n.track),...n,adminHandler:adminOver(t)}}const standard=createTribe();
export const cacheWithRefresh=standard.cacheWithRefresh;export const get=standard.get;export const set=standard.set;
export const del=standard.del;export const invalidate=standard.invalidate;export const enqueue=standard.enqueue;
export const processQueue=standard.processQueue;export const worker=standard.worker;
export const receive=standard.receive;export const schedule=standard.schedule;
export const unschedule=standard.unschedule;export const getJob=standard.getJob;
export const cancelJob=standard.cancelJob;export const retryJob=standard.retryJob;export const breaker=standard.breaker;
export const safeStripeCall=standard.safeStripeCall;export const safeEmailCall=standard.safeEmailCall;
export const safeDatabaseCall=standard.safeDatabaseCall;export const track=standard.track;
export const withMetrics=standard.withMetrics;export const adminHandler=standard.adminHandler;

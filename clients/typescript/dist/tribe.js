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
function encode(e,a,o){let i=false;const c=new WeakSet;const t=JSON.stringify(e,function(e,t){if(e==="0"&&c.has(this)
)return t;const n=a?this[e]:t;if(n instanceof Date&&t)return`$date:${t}`;if(typeof n==="bigint"){i=true;
return`$bigint:${n}`}if(t instanceof Map||t instanceof Set){i=true;const s=[t instanceof Map?"$map:":"$set:",...t];
c.add(s);return s}const r=typeof t==="object"&&[this[e],t].find(isBytes);if(r)o(
`the bytes of this ${r.constructor.name} will not come back as such; pass them as base64 text`);if(
t instanceof RegExp||t instanceof Error||t instanceof Promise){o(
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
].includes(e?.code));const isBreakerOpen=e=>causes(e).some(e=>e?.code==="breaker_open");
const isNotImitated=e=>e?.code==="not_imitated";const unconnected=new RegExp([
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
).every(e=>e===null));if(!(t?t(e):r||n&&(e.status>=500||e.status===429))){return undefined}const{name:s,message:a
}=describe(e?.error??e);return Object.assign(new Error(n?`The answer was ${e.status} ${e.statusText}`.trim():a),{
name:n?"Response":s,stack:"",headers:e?.headers,status:statusOf(e?.error)??statusOf(e),code:e?.error?.code})}
function joinedWithin(e,t){let n=e-2*(t.length-1);let r=n;for(const[s,a]of t.map(e=>e.length).sort((e,t)=>e-t).entries()
){r=Math.floor(n/(t.length-s));if(a>r)break;n-=a}return t.map(e=>shortened(e,r)).join(": ")}
const withoutParameters=e=>String(e).replace(/\nparams:[^]*?(?=\n {4}at |$)/,"");function describe(e,t=1e3){try{
const n=causes(e).flatMap(e=>[e,...Array.isArray(e?.errors)?e.errors.slice(0,5):[]]);const r=n.map(
e=>typeof e?.message==="string"?e.message||e.code:typeof e==="object"?plainJSON(e):String(e));const{name:s="Error",
constructor:a}=typeof e==="object"&&e||{};const o=n.map(e=>e?.stack??(e?.message&&plainJSON(e))).filter(e=>e);return{
name:shortened(s==="Error"&&e instanceof Error&&a.name||s,80),message:joinedWithin(t,[...new Set(r)].filter(e=>e).map(
withoutParameters)),detail:o.map(e=>shortened(withoutParameters(e),4e3/o.length)).join("\nCaused by: ")}}catch{return{
name:"Error",message:Object.prototype.toString.call(e),detail:""}}}function variable(e,t=false){try{
const n=t||typeof Deno==="undefined"||Deno.permissions.querySync({name:"env",variable:e}).state==="granted";
return n?process.env[e]:undefined}catch{return undefined}}const randomName=()=>globalThis.crypto?.randomUUID?.()??[
Date.now(),Math.random(),Math.random()].map(e=>e.toString(36).replace("0.","")).join("-");function currentRequest(){
const e=globalThis;try{return(e[Symbol.for("@next/request-context")]??e[Symbol.for("@vercel/request-context")])?.get?.()
}catch{return undefined}}function platformOf(n){const r=new Set;let i;const s=[()=>r.clear()];function onReset(e){
s.push(e)}function reset(e){i=e;for(const t of s)t()}function warn(e,t=e){if(r.has(t)||r.size>=100)return;r.add(t);
console.warn(`Tribe: ${e}`)}function warnOfError(e,t){if(isSignal(t))return;const{name:n,message:r}=describe(t);const{
code:s}=Object(t);warn(`${e}: ${n}: ${r}`,[e,n,typeof s==="string"&&s,statusOf(t)].join())}function checkOptions(e,t,n){
const r=n.split(" ");for(const s of typeof t==="object"?Object.keys(t??{}):[String(t)]){if(!r.includes(s))warn(
`${e} ignores the option '${s}'; it knows ${r.join(", ")}`)}}const a=e=>e.catch(e=>warnOfError(
"work in the background failed",e)).catch(()=>undefined);function handOver(e){try{const t=n.waitUntil?n:currentRequest()
t?.waitUntil?.(e);return Boolean(t?.waitUntil)}catch{return false}}function inBackground(e){handOver(a(e))}
async function handOverOrFinish(e){const t=a(e);if(!handOver(t))await t}function batched(n,r){let s=[];let a=0;let o=0;
async function sendLater(){o=Math.max(a+n,clock());await sleep(Math.min(o-clock(),n));a=clock();const e=s;s=[];while(
e.length){let n=0;const t=e.findIndex((e,t)=>(n+=e.length)>3e5||t===1e3);await r(`[${e.splice(0,t>0?t:e.length)}]`)}}
onReset(()=>{s=[]});return e=>{if(i)return inBackground(r(JSON.stringify([e])));if(!s.length||clock()>o+1e3
)inBackground(sendLater());if(s.length<1e4)s.push(JSON.stringify(e))}}return{warn:warn,warnOfError:warnOfError,
checkOptions:checkOptions,inBackground:inBackground,handOverOrFinish:handOverOrFinish,batched:batched,onReset:onReset,
reset:reset,standIn:()=>i}}const placesMax=64;const placeTime=1e3;const waitersMax=5e4;const waiterTime=3e4;
function makePlaces(){const s=new Set;const a=new Set;function occupy(){const e={until:clock()+placeTime};s.add(e);
return()=>{s.delete(e);admit()}}function admit(){const e=clock();for(const t of s)if(t.until<=e)s.delete(t);for(
const n of a){if(s.size>=placesMax)break;remove(n).resolve(occupy())}}function remove(e){a.delete(e);clearTimeout(
e.timer);return e}function lookAgainLater(e,t){e.timer=after(placeTime,()=>{admit();if(!a.has(e))return;if(clock()<t
)lookAgainLater(e,t);else remove(e).reject(new TribeError(`this request has waited ${waiterTime} ms behind others`))})}
return{take(r){admit();if(s.size<placesMax)return occupy();return new Promise((e,t)=>{if(a.size>=waitersMax
)throw new TribeError(`${waitersMax} requests already wait in this process`);const n={target:r,resolve:e,reject:t};
a.add(n);lookAgainLater(n,clock()+waiterTime)})},dismiss(e,t){for(const n of a)if(n.target===e)remove(n).reject(
new TribeError(t))}}}const connectionTime=3e3;const lateTime=5e3;const cutOffTime=1e4;
class ConnectionCut extends Error{}const readAnswer=async e=>({status:e.status,headers:e.headers,text:await e.text()});
function checkServes({status:e,headers:t,text:n}){if(e===503&&/^(draining|joining|refused)|"code":"draining"/.test(n)){
throw new Error("it does not serve now")}const r=t.get("Content-Type")?.includes("html")&&!t.has("Cache-Status");if(
r&&e!==413)throw new Error(`a web page came back, with status ${e}`);if(e>=502&&!t.get("Content-Type")?.includes("json"
)&&!n.startsWith("filling")){throw new Error(`a proxy answered with status ${e}`)}}function lateAnswer(e,t){
const n=after(lateTime,t);return e.then(readAnswer).catch(()=>undefined).finally(()=>clearTimeout(n))}function connect(t
){const f=platformOf(t);const{warn:u,inBackground:h}=f;const l=makePlaces();let n;let y;f.checkOptions("createTribe",t,
"url token waitUntil");f.onReset(()=>{n=undefined});function allNodes(){if(n)return n;y=(t.token??variable("TRIBE_TOKEN"
,t.url===undefined))?.trim();if(y&&/[^ -~]/.test(y)){u("TRIBE_TOKEN has a character that no token has, and is not sent")
y=undefined}const e=(t.url??variable("TRIBE_URL",true)??"").split(",");return n=e.map(e=>e.trim().replace(/\/+$/,"")
).filter(e=>e).map(e=>({url:e.includes("://")?e:`http://${e}`,idle:[],distance:0,failingSince:0,askAgainAt:0,
doubtedUntil:0}))}async function exchange(e,t,n,r){let s=clock();e.idle=e.idle.filter(e=>s-e<connectionTime);
const a=e.idle.pop()===undefined;const o=(!e.failingSince&&r.patience||250)+(a?750:0);const i=o+e.distance*(a?3:1)+(
r.wait??0);const c=new AbortController;const u=()=>new Error(`no answer in ${i} ms`);const l=()=>c.abort(u());let d=l;
function rethrow(e){const t=!c.signal.aborted&&!isSignal(e)&&!isUnconnected(e);throw t?new ConnectionCut("",{cause:e}):e
}if(r.signal?.aborted)l();r.signal?.addEventListener("abort",l);let f;let h=false;function startTimer(){s=clock();
f=after(i/2,()=>{const e=clock()+i/2;f=after(i/2,()=>{f=after(clock()>e+100?o:0,d)})})}try{const p=fetch(e.url+n,{
method:t,headers:{"X-Request-Timeout":`${Math.round(o*.8)}ms`,...y&&{Authorization:`Bearer ${y}`},
...r.body!==undefined&&{"Content-Type":"application/json"},...r.headers},...r.body!==undefined&&{body:r.body},
get signal(){if(f===undefined&&!h)startTimer();return c.signal},cache:"no-store"});const m=await new Promise((e,t)=>{
p.catch(rethrow).then(e,t);d=()=>{t(u());if(r.onGivenUp)r.onGivenUp(lateAnswer(p,l));else l()}});clearTimeout(f);
f=after(1e4,l);const w=await readAnswer(m).catch(rethrow);checkServes(w);e.idle.push(clock());e.distance=Math.max(
Math.min(e.distance||500,clock()-s),1);e.failingSince=0;return w}finally{h=true;clearTimeout(f);
r.signal?.removeEventListener("abort",l)}}async function askNow(n,e,r,s){for(let t=n.distance>0;;t=false){try{
return await exchange(n,e,r,s)}catch(e){if(isSignal(e))throw e;const{message:a}=describe(e);const o=`${n.url.replace(
/\/\/.*@/,"//")}: ${a.replace(/\/\/\S*@/,"//")}`;if(s.signal?.aborted)throw new TribeError(o);n.idle=[];
const i=e instanceof ConnectionCut;if(i)s.onGivenUp?.(Promise.resolve(undefined));if(t&&i)continue;const c=clock();
n.failingSince||=c;n.askAgainAt=c+Math.min(Math.max(c-n.failingSince,500),1e4);if(!n.distance||/cert/i.test(a))u(
`cannot reach ${o}`,n.url);l.dismiss(n,o);throw new TribeError(o)}}}async function askNode(e,t,n,r){
const s=r.wait?undefined:l.take(e);const a=typeof s==="object"?await s:s;try{return await askNow(e,t,n,r)}finally{a?.()}
}async function ask(e,t,n={}){const r=f.standIn();if(r)return r.answer(e,t,n);const s=allNodes();if(!s.length
)throw new TribeError("TRIBE_URL is not set",0,"no_url");const a=s.filter(e=>e.failingSince);for(const l of a.filter(
e=>e.askAgainAt<clock())){l.askAgainAt=clock()+1e4;h(askNode(l,"GET","/readyz",{}).catch(()=>undefined))}
let o="none did lately";let i;const c=clock();const u=s.filter(e=>!e.failingSince).sort((e,t)=>Number(e.doubtedUntil>c
)-Number(t.doubtedUntil>c));for(const l of[...u,...n.insist?a:[]]){try{const d=await askNode(l,e,t,n);if(
d.status!==503||problemOf(d).code!=="no_quorum")return d;i=d;l.doubtedUntil=clock()+cutOffTime}catch(e){if(!(
e instanceof TribeError))throw e;o=e.message;if(n.signal?.aborted)break}}if(i)return i;throw new TribeError(
`No Tribe node answers (${o})`)}async function tryToAsk(e,t,n){const r=await ask(e,t,n).catch(e=>{if(isSignal(e
)||isNotImitated(e))throw e;return undefined});if(!r||r.status<400||[404,409].includes(r.status))return r;const{
status:s,code:a,message:o}=problemOf(r);if(s<500)u(`a node refuses ${e} ${t.replace(/\?.*/,"")}: ${o}`,a+s);
return undefined}return{...f,ask:ask,tryToAsk:tryToAsk,hasNodes:()=>f.standIn()!==undefined||allNodes().length>0}}
function problemOf({status:e,text:t}){let n={};try{n=Object(JSON.parse(t))}catch{}const{title:r="Refused",
detail:s="no reason given",code:a="unknown",errors:o=[]}=n;const i=o.map(
e=>`${e.pointer??e.parameter??e.header??""} ${e.detail}`.trim());return new TribeError(`${e} ${r}: ${i.join("; ")||s}`,e
,a)}const notImitated=e=>new TribeError(`useTestTribe does not imitate ${e}. Test that against \`tribe dev\`.`,0,
"not_imitated");const answerWith=(e,t={},n={})=>({status:e,headers:new Headers({"Content-Type":"application/json",...n}
),text:JSON.stringify(t)});class Refusal extends Error{answer;constructor(e,t,n){super(n);this.answer=answerWith(e,{
code:t,detail:n})}}const utf8Of=e=>(new TextEncoder).encode(e);const base64Of=e=>btoa(Array.from(e,
e=>String.fromCharCode(e)).join(""));const batchKeysMax=100;const keyBytesMax=512;const batchTime="50ms";
const batchPause=1e4;function keyInBatch(e){const t=segment(e);const n=!/^\.{0,2}$/.test(t)&&t.replace(/%../g,"%"
).length<=keyBytesMax;return n?decodeURIComponent(t):undefined}function textFromBase64(e){const t=atob(e);if(
!/[\x80-\xff]/.test(t))return t;const n=new Uint8Array(t.length);for(let e=0;e<n.length;e++)n[e]=t.charCodeAt(e);return(
new TextDecoder).decode(n)}function answerOfHit({value:e,ttl:t}){const n=t===null?"":`; ttl=${Math.floor(inMilliseconds(
t,"ttl")/1e3)}`;return{status:200,headers:new Headers({"Cache-Status":`tribe; hit${n}`}),text:textFromBase64(e)}}
function readsOver({ask:r,onReset:e}){const c=new Map;let u=0;e(()=>{u=0});async function send(e){const{status:t,text:n
}=await r("POST","/v1/cache/batch",{body:JSON.stringify({operations:e.map(e=>({op:"get",key:e}))}),headers:{
"X-Request-Timeout":batchTime}});if(t===200)return JSON.parse(n).results;u=clock()+batchPause;return[]}function begin(e
){const t=[];const n=Promise.resolve().then(()=>{c.delete(e);return t.length>1?send(t):[]});const r={keys:t,results:n};
c.set(e,r);return r}return async function readTogether(e){const t=keyInBatch(e);if(t===undefined||clock()<u
)return undefined;const n=currentRequest();const r=c.get(n);const{keys:s,results:a
}=r&&r.keys.length<batchKeysMax?r:begin(n);const o=s.push(t)-1;try{const i=(await a)[o];
return i?.status===200&&!i.contentEncoding?answerOfHit(i):undefined}catch{return undefined}}}
const leaseField="X-Tribe-Refresh";const loadTime=2e4;const memoryMax=8e6;const memoryTime=6e4;const batchValueMax=16e3;
let loadCount=0;function cacheOver(e){const{tryToAsk:u,inBackground:l,handOverOrFinish:i,hasNodes:o,warn:a,
checkOptions:c}=e;const t=readsOver(e);const s=new Map;let d=0;const f=new Map;let h=0;e.onReset(hasChanged);
function forget(e){d-=s.get(e)?.text.length??0;s.delete(e)}function remember(e,t,n){forget(e);s.set(e,{text:t,
until:clock()+(o()?Math.min(n,memoryTime):n)});d+=t.length;for(const r of s.keys()){if(d<=memoryMax)break;forget(r)}}
function recall(e){const t=s.get(e);return t&&t.until>clock()?t.text:undefined}function rememberAnswer(e,{headers:t,
text:n}){const r=/ttl=(-?\d+)/.exec(t.get("Cache-Status")??"")?.[1];remember(e,n,r===undefined?Infinity:Number(r)*1e3)}
const p=e=>(s.get(e)?.text.length??0)>batchValueMax?undefined:t(e);function readOptions(t,e){c(t,e,"ttl stale tags");
try{const n=inMilliseconds(e.ttl??Infinity,"ttl");const r=inMilliseconds(e.stale??0,"stale");if(n<=0)throw new Error(
`ttl: ${e.ttl} is over at once`);const s=[n<Infinity&&`ttl=${spanText(n)}`,n<Infinity&&r>0&&`stale=${spanText(Math.min(r
,3650*864e5))}`,e.tags?.length&&`tags=${[e.tags].flat().map(segment)}`];return{ttl:n,query:s.filter(e=>e).join("&")}
}catch(e){a(`${t} caches nothing: ${describe(e).message}`);return undefined}}function textOf(e){try{return encode(e,true
,a).text}catch(e){a(`cannot cache this value: ${describe(e).message}`);return undefined}}const m=(e,t)=>u("DELETE",
`/v1/cache/${segment(e)}/refresh`,{headers:{[leaseField]:t},insist:true});async function store(e,t,{query:n},r){
const s=await u("PUT",`/v1/cache/${segment(e)}?${n}`,{body:t,patience:1e3,...r&&{headers:{[leaseField]:r}}});if(r&&!s
)await m(e,r);return s!==undefined&&s.status<300}async function loadAndStore(e,t,n,r){const s=h;let a;try{
const o=await t();if(returnedError(o))return()=>o;a=textOf(o);if(a===undefined)return()=>o}finally{if(r&&a===undefined
)await i(m(e,r))}if(h===s)remember(e,a,n.ttl);if(r)await i(store(e,a,n,r));return()=>decode(a)}async function refresh(e,
t,n,r){try{const s=(await loadAndStore(e,t,n,r))();const a=returnedError(s);if(a&&statusOf(a)!==404)throw a;if(
!a&&s!==undefined)return}catch(a){if(!isNotFound(a))throw a}forget(e);await u("DELETE",`/v1/cache/${segment(e)}`,{
patience:1e3})}async function findOrLoad(n,e,t){let r=false;function onGivenUp(e){r=true;l(e.then(async e=>{
const t=e?.headers.get(leaseField);if(t)await m(n,t)}))}const s=`/v1/cache/${segment(n)}?refresh=${spanText(loadTime)}`;
const a={[leaseField]:`${performance.timeOrigin}-${performance.now()}-${++loadCount}`};let o=await p(n)??await u("GET",s
,{headers:a,onGivenUp:onGivenUp});if(o?.status===404&&!o.headers.has(leaseField)&&!r){o=await u("GET",
`${s}&wait=${spanText(loadTime)}`,{headers:a,wait:loadTime,onGivenUp:onGivenUp})}const i=o?.headers.get(leaseField);if(
o?.status===200){const{text:c}=o;rememberAnswer(n,o);if(i)l(refresh(n,e,t,i));return()=>decode(c)}
const c=o?undefined:recall(n);return c===undefined?loadAndStore(n,e,t,i):()=>decode(c)}function share(e,t,n=false){
const r=f.get(e);const s=(r?.until??0)-clock();if(r&&s>0){const o=r.found.catch(e=>isSignal(e)?t():Promise.reject(e));
return n?o:within(s+10,o,()=>share(e,t,true))}const a=t().finally(()=>{if(f.get(e)?.found===a)f.delete(e)});f.set(e,{
found:a,until:clock()+loadTime});return a}function hasChanged(e){h++;for(const t of e===undefined?[...s.keys()]:[e]
)forget(t);if(e===undefined)f.clear();else f.delete(e)}async function remove(e,t){const n=await u("DELETE",e,{
patience:t===undefined?5e3:2e3,insist:true});hasChanged(t);return n?n.status<300:!o()}return{async cacheWithRefresh(e,t,
n={}){const r=readOptions("cacheWithRefresh",n);return r?(await share(e,()=>findOrLoad(e,t,r)))():t()},async get(e){
const t=await p(e)??await u("GET",`/v1/cache/${segment(e)}`);if(t?.status===200)rememberAnswer(e,t);else if(t)forget(e);
const n=t?.status===200?t.text:recall(e);return n===undefined?null:decode(n)},async set(e,t,n={}){const r=readOptions(
"set",n);const s=textOf(t);if(!r||s===undefined)return false;const a=await store(e,s,r);hasChanged(e);remember(e,s,r.ttl
);return a||!o()},del:e=>remove(`/v1/cache/${segment(e)}`,e),async invalidate(e){c("invalidate",e,"tag prefix");
const t=e.prefix===undefined?[]:[`prefix=${segment(e.prefix)}`];const n=e.tag===undefined?[t]:[...new Set([e.tag].flat()
)].map(e=>[`tag=${segment(e)}`,...t]);const r=await Promise.all(n.map(e=>remove(`/v1/cache?${e.join("&")}`)));
return r.every(e=>e)}}}const restartTime=2e3;const typedTag="tribe:typed";const payloadOf=({payload:e,tags:t}
)=>t?.includes(typedTag)?decode(JSON.stringify(e)):e;const isPassing=e=>e instanceof TribeError&&(
e.status>=500||e.status===429||["unreachable","idempotency_key_in_flight"].includes(e.code));function uniqueOf(e){if(
typeof e!=="object"||!e)return{key:e,until:"finished"};const{until:t="finished",...n}=e;if(t==="finished"||t==="started"
)return{...n,until:t};return{...n,until:"window",window:spanText(inMilliseconds(t,"unique.until"))}}function jobOf(e,t,{
delay:n,unique:r,...s},a){if(s.runAt instanceof Date&&Number.isNaN(+s.runAt))throw optionError(
"runAt is an invalid Date");const{text:o,hasTypes:i}=encode(t,false,a);warnOfLosses([s.onComplete,s.onDead],a);return{
type:e,payload:t,...s,...i&&{payload:JSON.parse(o),tags:[...s.tags??[],typedTag]},...n!==undefined&&{delay:spanText(
Math.max(inMilliseconds(n,"delay"),0))},...r!==undefined&&{unique:uniqueOf(r)}}}function jobRequestsOver({ask:o,
onReset:e}){const a=new Set;e(()=>a.clear());async function insist(e,t,n,r={}){const s=t&&{body:JSON.stringify(t)};for(
let t=100;;t=Math.min(t*2,2e3)){try{const a=await o(r.method??(s?"POST":"GET"),e,{patience:5e3,...r,...s,insist:true});
if(a.status>=300)throw problemOf(a);return JSON.parse(a.text||"{}")}catch(e){if(!isPassing(e)||clock(
)+t>n||r.signal?.aborted)throw e}await sleep(t*(.5+Math.random()/2))}}async function askQueue(t,e,n,r){try{
const s=await insist(e,n,clock()+(a.has(t)?0:restartTime),r);a.delete(t);return s}catch(e){if(isPassing(e))a.add(t);
throw e}}return{insist:insist,askQueue:askQueue}}function jobsOver({warn:d,standIn:f},{insist:h,askQueue:c}){const s=(e,
t,n)=>h(e,t,clock()+restartTime,n).catch(e=>{if(e instanceof TribeError&&[404,409].includes(e.status))return null;
throw e});const a=(e,t,n,r=0)=>s(`/v1/jobs/${segment(e)}${t}`,n,{wait:r});const p=(e,t="default"
)=>`/v1/queues/${segment(t)}/schedules/${segment(e)}`;return{async enqueue(e,t,{idempotencyKey:n,...r}={}){
const s=`/v1/jobs${n?"":"?keyFor=10m"}`;const a=n?String(n).replace(/[^ -~]+/g,segment):newKey();const{id:o,duplicate:i
}=await c(r.queue??"default",s,jobOf(e,t,r,d),{headers:{"Idempotency-Key":a}});return{id:o,duplicate:i===true}},
async schedule(e,t,n,r,s={}){const{queue:a,timeZone:o,misfire:i,...c}=s;const u={cron:t,timeZone:o,misfire:i,job:jobOf(n
,r,c,d)};const{next:l}=await h(p(e,a),u,clock()+restartTime,{method:"PUT"});return f()?{get next(){throw notImitated(
"the ticks of a schedule")}}:{next:l}},unschedule:async(e,t={})=>await s(p(e,t.queue),undefined,{method:"DELETE"}
)!==null,async getJob(e,t={}){const n=Math.max(inMilliseconds(t.wait??0,"wait"),0);const r=e?await a(e,
n?`?wait=${spanText(n)}`:"",undefined,n):null;return r&&{...r,payload:payloadOf(r)}},cancelJob:async e=>await a(e,
"/cancel",{})!==null,retryJob:async e=>await a(e,"/retry",{})!==null}}const newKey=()=>`${Date.now().toString(36
)}-${randomName()}`;const bytesOf=e=>Uint8Array.from(atob(e),e=>e.charCodeAt(0));function sha256(e,t){
const n=e.length+t.length;const r=new Uint8Array(Math.ceil((n+9)/64)*64);r.set(e);r.set(t,e.length);r[n]=128;
const l=new DataView(r.buffer);l.setUint32(r.length-8,n/2**29);l.setUint32(r.length-4,n*8);const s=[];for(
let t=2;s.length<64;t++)if(s.every(e=>t%e))s.push(t);const d=Int32Array.from(s,e=>Math.cbrt(e)%1*2**32);
const f=Int32Array.from(s.slice(0,8),e=>Math.sqrt(e)%1*2**32);const h=(e,t)=>e>>>t|e<<32-t;const p=new Int32Array(64);
for(let u=0;u<r.length;u+=64){for(let e=0;e<16;e++)p[e]=l.getInt32(u+4*e);for(let e=16;e<64;e++){const m=p[e-15],w=p[e-2
];p[e]=p[e-16]+(h(m,7)^h(m,18)^m>>>3)+p[e-7]+(h(w,17)^h(w,19)^w>>>10)}let[t=0,n=0,r=0,s=0,a=0,o=0,i=0,c=0]=Array.from(f)
for(let e=0;e<64;e++){const y=c+(h(a,6)^h(a,11)^h(a,25))+(a&o^~a&i)+d[e]+p[e];const g=(h(t,2)^h(t,13)^h(t,22))+(
t&n^t&r^n&r);c=i;i=o;o=a;a=s+y|0;s=r;r=n;n=t;t=y+g|0}f.set([t,n,r,s,a,o,i,c].map((e,t)=>e+f[t]))}return new Uint8Array(
32).map((e,t)=>f[t>>2]>>>24-t%4*8)}function hmacOf(e,t){const n=new Uint8Array(64);n.set(e.length>64?sha256(e.subarray(0
,64),e.subarray(64)):e);return sha256(n.map(e=>e^92),sha256(n.map(e=>e^54),t))}function isHMAC(r,e,t){const n=hmacOf(e,t
);return e.length>0&&!n.reduce((e,t,n)=>e|t^r[n],0)}async function isSigned(t,e,n){const[r,s,a]=["id","timestamp",
"signature"].map(e=>t.get(`webhook-${e}`)??"");if(!(Math.abs(Date.now()/1e3-+s)<300))return false;const o=(
new TextEncoder).encode(`${r}.${s}.${e}`);const i=globalThis.crypto?.subtle;for(const[,c]of n.matchAll(
/whsec_([\w+/=]+)/g)){const u=bytesOf(c);const l=await i?.importKey("raw",u,{name:"HMAC",hash:"SHA-256"},false,["verify"
]);for(const[,d]of a.matchAll(/v1,([a-z\d+/]{43}=)/gi)){const f=bytesOf(d);if(l?await i.verify("HMAC",l,f,o):isHMAC(f,u,
o))return true}}return false}const planOf=(e,t)=>({...t,handler:e,lease:inMilliseconds(t.lease??"30s","lease"),
timeout:inMilliseconds(t.timeout??Infinity,"timeout")});
const workOptions="queue concurrency lease timeout isFailure keepResult waitsForBreakers";const resultMax=65536;
const pauseMax=1e4;function workersOver({warn:k,checkOptions:a,standIn:O},{insist:l,askQueue:T}){function kept(e){try{
const t=plainJSON(e)??"null";if((new TextEncoder).encode(t).length>resultMax)throw new Error("it has more than 64 KiB");
warnOfLosses(e,k);return{result:JSON.parse(t)}}catch(e){k(`the result of a job is not kept: ${describe(e).message}`);
return{}}}async function attempt(e,t,n){const{token:r,payload:s,...a}=e;try{const o=await limited(t.timeout,n,(
)=>t.handler(payloadOf(e),{...a,signal:n.signal}));const i=returnedError(o,t.isFailure);if(i)throw i;return{
word:"complete",report:t.keepResult?kept(o):{}}}catch(i){if(isSignal(i)){k(
`the handler of '${e.type}' ended with a signal of Next.js, so its job stays in the queue`);return{word:"release",
report:{retryIn:"1m"},error:i}}const{name:c,...u}=describe(i);if(isBreakerOpen(i)&&t.waitsForBreakers){return{
word:"release",report:{retryIn:"5s"}}}const l=Object(i).isDiscard===true||c==="Discard";return{word:"fail",report:{
error:{class:c,...u},...l&&{retry:false}},error:i}}}async function perform(e,t){const{token:n}=e;const{lease:r}=t;
const s=`/v1/jobs/${segment(e.id)}`;const a=new AbortController;let o=clock();const i=setInterval(()=>{l(`${s}/extend`,{
token:n,lease:spanText(r)},clock()+r/3).then(()=>{o=clock()},e=>{if([404,409].includes(e.status)||clock()>o+r)a.abort()}
)},r/3);const c=await attempt(e,t,a).finally(()=>clearInterval(i));const u=await l(`${s}/${c.word}`,{token:n,...c.report
},clock()+r).then(()=>true,()=>false);return{...c,isNoted:u}}async function isHeldBack(t,n){const r=await l(
`/v1/queues/${segment(t)}`,undefined,0).catch(e=>{if(e.status!==404)throw e});if(!r||r.paused||r.breakerState==="open"
)return false;const e=r.rate||r.concurrency||r.breakerState==="half_open";for(const s of e?["held","ready"]:["held"]){
for(let e=r.counts?.[s]?"":undefined;e!=null;){const a=new URLSearchParams({queue:t,type:n,state:s,limit:"1",...e&&{
cursor:e}});const o=await l(`/v1/jobs?${a}`,undefined,0);if(o.items.length)return true;e=o.next}}return false}
async function work(t,e,n,r){const{queue:s="default",concurrency:a=1,max:o=Infinity}=n;const i=planOf(e,n);const{lease:c
}=i;const u=r?Infinity:clock()+inMilliseconds(n.time??"50s","time");const l=`${variable("HOSTNAME"
)||"client"}-${randomName().slice(-6)}`;const d={done:0,failed:0};const f=new Set;let[h,p,m]=[0,0,false];let w;
function start(e){const r=perform(e,i).then(({word:e,error:t,isNoted:n})=>{f.delete(r);if(e==="release")w??=t;else d[
n&&e==="complete"?"done":"failed"]++;if(isRateLimit(t)&&!O())p=clock()+Math.min(retryAfterOf(t)??1e3,pauseMax)});f.add(r
);h++}while(h<o&&Math.max(clock(),p)<u&&!r?.aborted){if(p>clock())await sleep(p-clock());const y=f.size>0;
const g=r?2e4:m?Math.max(0,Math.min(1e3,Math.ceil(u-clock()))):0;let e=[];try{({jobs:e}=await T(s,`/v1/queues/${segment(
s)}/lease`,{worker:l,types:[t],max:Math.min(a-f.size,o-h,1e3),lease:spanText(c),wait:spanText(g)},{wait:g,signal:r}));
m=!e.length&&!r&&await isHeldBack(s,t)}catch(e){if(!r&&!h||isNotImitated(e))throw e;if(isSignal(e))w=e;if(!r||r.aborted
)break;if(!isPassing(e))k(`the worker for '${t}' gets no jobs: ${describe(e).message}`);await sleep(1e3)}e.forEach(start
);const b=!e.length&&!r&&!m;if(b&&!y)break;if(f.size&&(b||f.size>=a))await Promise.race(f)}await Promise.all(f);if(w&&!r
)throw w;return d}const e=(e,t,n)=>perform(e,planOf(t,n));return{runLeased:e,processQueue(e,t,n={}){a("processQueue",n,
`${workOptions} max time`);return work(e,t,n)},receive:(p,m={})=>async e=>{const t=await e.text();const n=[
m.key??variable("TRIBE_SIGNING_KEY",true),O()?.signingKey].filter(e=>e).join(" ");if(!n)k(
"receive refuses all jobs: set TRIBE_SIGNING_KEY");if(!n||!await isSigned(e.headers,t,n))return new Response(
"Wrong signature",{status:401});const r=JSON.parse(t);if(r.type==="tribe.test")return new Response("{}");if(
!Object.keys(p).includes(r.type))return new Response(`No handler for '${r.type}'`,{status:501});const s={...m,handler:p[
r.type],lease:0};const a=inMilliseconds(m.timeout??Infinity,"timeout");const o=new AbortController;const i=()=>o.abort(
e.signal.reason);if(e.signal?.aborted)i();e.signal?.addEventListener("abort",i);const{word:c,report:u,error:l
}=await attempt(r,{...s,timeout:a},o);e.signal?.removeEventListener("abort",i);if(isSignal(l))throw l;const{result:d,
retry:f}=Object(u);const h=retryAfterOf(l);return new Response(JSON.stringify(c==="complete"?d:u),{
status:c==="complete"?200:f===false?410:500,headers:h?{"Retry-After":`${Math.ceil(h/1e3)}`}:{}})},worker(t,e,n={}){a(
"worker",n,workOptions);const r=new AbortController;O()?.workers.push(r);const s=work(t,e,n,r.signal).catch(e=>k(
`the worker for '${t}' cannot start: ${describe(e).message}`));return{async stop(){r.abort();await s}}}}}
const verdictTime=5e3;const doubtTime=200;const ownRule={calls:20,window:3e4,inARow:5,openFor:5e3};function ownBreaker(
s=clock){let a=[];let o={since:0,count:0};let i=0;return{acquire(){if(s()<i)return{allow:false};if(i)i=s(
)+ownRule.openFor;return{allow:true,isProbe:i>0}},note(e){const t=s();if(!e&&i){i=0;a=[]}o={since:o.count?o.since:t,
count:e?o.count+1:0};a=[...a,{at:t,failed:e}].slice(-ownRule.calls).filter(e=>t-e.at<ownRule.window);
const n=a.length===ownRule.calls&&a.filter(e=>e.failed).length*2>=a.length;
const r=o.count>=ownRule.inARow&&t-o.since>ownRule.window;if(n||r)i=t+ownRule.openFor}}}function ownProbes(){
const n=new Set;let r=false;return{letCallsPass:()=>r&&[...n].some(e=>clock()<e.until),begin(e){const t={until:clock()+e
};n.add(t);return e=>{n.delete(t);r||=e}},reset(){n.clear();r=false}}}function makeBreaker(l,s,d){const{tryToAsk:a,
batched:e,checkOptions:f,inBackground:t,warn:n,warnOfError:h}=s;const o=`/v1/breakers/${segment(l)}`;let p=ownBreaker();
const m=ownProbes();let i={state:"",heardAt:0,deniedUntil:0};let w;let y=0;s.onReset(()=>{p=ownBreaker();m.reset();i={
state:"",heardAt:0,deniedUntil:0};w=undefined;y=0});function hear(e){if(e?.status!==200||!e.headers.get("Content-Type"
)?.includes("json"))return undefined;const t=JSON.parse(e.text);const{state:n,retryAfter:r="5s"}=t;const s=clock();
const a=n==="open"||n==="forced_open"||t.allow===false;i={state:n,heardAt:s,deniedUntil:a?s+inMilliseconds(r,
"retryAfter"):0};w=t.slowAfter&&inMilliseconds(t.slowAfter,"slowAfter");if(n==="closed")m.reset();return{...t,
isProbe:n==="half_open"}}const g=e(200,async e=>{hear(await a("POST",`${o}/report`,{body:`{"reports":${e}}`}))});
const c=e=>t(e.then(async e=>{const{state:t,token:n}=JSON.parse(e?.status===200?e.text:"{}");if(t!=="half_open"||!n
)return;const r=JSON.stringify({reports:[{token:n,outcome:"ignored",duration:spanText(0)}]});await a("POST",
`${o}/report`,{body:r,insist:true})}));async function askPermission(){const e=clock();const t=s.standIn(
)?Infinity:e-i.heardAt;const n=t<verdictTime&&e<i.deniedUntil;if(m.letCallsPass()&&(!n||i.state==="half_open"))return{
allow:true};if(n)return{allow:false};const r=t<(i.heardAt<y+1e3?doubtTime:verdictTime);if(r&&["closed","disabled",
"observe"].includes(i.state))return{allow:true};return hear(await a("POST",`${o}/acquire`,{onGivenUp:c}))??p.acquire()}
function watch({token:r,isProbe:a}){const o=performance.now();const i=a?m.begin(w||ownRule.openFor):undefined;
let c=false;function report(e,t){if(e==="failure"||e==="running")y=clock();const n=spanText(Math.min(performance.now()-o
,864e5));g({outcome:e,duration:n,...t,...r?{token:r}:{local:true},...c&&{wasRunning:c}})}const u=w&&after(w,()=>{report(
"running");c=true});return e=>{clearTimeout(u);const t=isBreakerOpen(e?.error);i?.(t);if(t||isSignal(e?.error)){if(a||c
)report("ignored");return}d.operation(l,!e,performance.now()-o);if(!e){p.note(false);return report("success")}const{
outcome:n,status:r}=outcomeOf(e);if(n==="failure"||r)p.note(!(e.isMistake??isCallerError(e.error)));
const s=retryAfterOf(e.error);report(n,{class:describe(e.error).name,status:r,retryAfter:s&&spanText(s)})}}
function classify(e,t){try{return t?.isCallerError?.(e)}catch(e){n(`isCallerError threw: ${describe(e).message}`,
"isCallerError");return undefined}}async function call(e,t,n){f("a breaker",n??{},
"timeout throwCallerErrors throwIfTried isCallerError isFailure");const r=inMilliseconds(n?.timeout??Infinity,"timeout")
const s=await askPermission();if(!s.allow){if(t!==undefined)return t;throw new TribeError(
`The circuit breaker '${l}' is open`,503,"breaker_open")}const a=watch(s);try{const o=new AbortController;
const i=await limited(r,o,()=>n?e(o.signal):e());const c=returnedError(i,n?.isFailure);a(c&&{error:c,...n?.isFailure&&{
isMistake:false}});return i}catch(c){const u=classify(c,n);a({error:c,isMistake:u});if(t===undefined||isSignal(c
)||n?.throwIfTried)throw c;if(n?.throwCallerErrors&&(u??isCallerError(c)))throw c;h(
`the breaker '${l}' gave its fallback`,c);return t}}return{call:call}}function breakersOver(n,r){const s=new Map;
function breaker(e){const t=s.get(e)??makeBreaker(e,n,r);s.set(e,t);return t}return{breaker:breaker,
safeStripeCall:breaker("stripe").call,safeEmailCall:breaker("email").call,safeDatabaseCall:breaker("database").call}}
const labelsMax=10;const labelName=/^(?!__|metric$)[a-zA-Z_]\w{0,63}$/;const figureMax=1e15;const outgoingOf=e=>[e,
e?.raw].find(e=>typeof e?.statusCode==="number"&&typeof e.once==="function");function metricsOver({tryToAsk:t,batched:e,
inBackground:c,warn:u}){const l=e(1e3,e=>t("POST","/v1/metrics/events",{body:`{"events":${e}}`,patience:1e3}));
const d=e=>shortened(e,80)||"unknown";const r=e=>Math.min(Math.max(Number(e),0),864e5)/1e3||0;
const s=e=>e>=100&&e<600?Math.floor(Number(e)):500;function reportOwn(e,t,n,r){const s=`the ${e} '${d(t)}'`;if(!(
Math.abs(n)<=figureMax)||e==="counter"&&n<0){return u(`${s} ignores the value ${n}`,`${s} value`)}
const a=Object.entries(r??{}).filter(([,e])=>e!==undefined);const o=a.filter(([e])=>labelName.test(e)).slice(0,labelsMax
);for(const[i]of a.filter(e=>!o.includes(e))){u(
`${s} ignores the label '${i}': it takes ${labelsMax} names of letters, digits and _, except 'metric'`)}l({kind:e,
name:d(t),value:n,labels:Object.fromEntries(o.map(([e,t])=>[e,d(t)]))})}const f={request:(e,t,n)=>l({kind:"request",
route:d(e),status:s(t),duration:r(n)}),query:e=>l({kind:"query",duration:r(e)}),user:e=>l({kind:"user",id:d(e)}),error(e
,t){if(isSignal(e))return;const{name:n,message:r}=describe(e,500);l({kind:"error",class:d(n),message:r,...t&&{route:d(t)
}})},operation:(e,t,n)=>l({kind:"operation",name:d(e),outcome:t?"success":"failure",duration:r(n)}),count:(e,t=1,n
)=>reportOwn("counter",e,Number(t),n),gauge:(e,t,n)=>reportOwn("gauge",e,Number(t),n),timing:(e,t,n)=>reportOwn("timing"
,e,r(t),n)};const o=new WeakMap;async function countAtClose(t,n,e){const r=performance.now();const s=o.get(t)??{route:n,
hasThrown:false};s.route=n;if(!o.has(t)){o.set(t,s);const a=new Promise(e=>t.closed?e():t.once("close",e));c(a.then((
)=>{const e=s.hasThrown&&!t.headersSent?500:t.statusCode;f.request(s.route,e,performance.now()-r)}))}try{return await e(
)}catch(e){if(!s.hasThrown)f.error(e,n);s.hasThrown||=!isSignal(e);throw e}}function withMetrics(s,i){return async(...a
)=>{const e=outgoingOf(a[1]);if(e)return countAtClose(e,i??routeOf(String(Object(a[0]).url),{}),()=>s(...a));
const o=performance.now();function count(n,r){const s=performance.now()-o;const e=e=>{const t=i??routeOf(String(Object(
a[0]).url),Object(e));if(r)f.error(r.error,t);f.request(t,n,s)};const t=i===undefined&&Object(a[1]).params;c((async(
)=>e(t?.then?await within(100,t,()=>({})):t))())}try{const t=await s(...a);count(Object(t).status??200);return t}catch(e
){if(!isSignal(e))count(500,{error:e});const[,n,r]=/^NEXT_(REDIRECT|NOT_FOUND|HTTP)[^]*?(?:;(\d{3});?)?$/.exec(Object(e
).digest)??[];if(n)count(Number(r??(n==="REDIRECT"?307:404)));throw e}}}return{track:f,withMetrics:withMetrics}}
const idLike=/^(\d+|[\da-f]{8}-[\da-f-]{27}|[\da-f]{24,}|(?=.*\d)([a-z\d]{20,}|[a-z]+_[a-z\d]{14,}))$/i;
function routeOf(e,t){const r=e.replace(/^\w+:\/\/[^/]+|[?#].*/g,"").split("/");let s=r.length;for(const[a,o
]of Object.entries(t).reverse()){const i=[o].flat().map(e=>unescaped(String(e)));let n=i.length?s-i.length:-1;while(
n>=0&&i.some((e,t)=>unescaped(r[n+t])!==e))n--;if(n<0)continue;r.splice(n,i.length,`:${a}${Array.isArray(o)?"*":""}`);
s=n}return r.map(e=>idLike.test(e)?":id":e).join("/")||"/"}function unescaped(e){try{return decodeURIComponent(e)}catch{
return e}}const adminRoutes={"/api/health":["GET","HEAD"],"/api/admin/metrics":["GET","HEAD"],
"/api/admin/circuit-breakers":["GET","HEAD","POST"]};const respond=(e,t)=>new Response(
typeof t==="string"?t:JSON.stringify(t),{status:e,headers:{"Content-Type":"application/json","Cache-Control":"no-store"}
});const adminOver=({ask:l,warn:d})=>u=>async e=>{const{pathname:t}=new URL(e.url);const n=Object.keys(adminRoutes
).find(e=>t.replace(/\/$/,"").endsWith(e));if(!n)return respond(404,{error:"Not found"});if(!adminRoutes[n].includes(
e.method))return respond(405,{error:"Method not allowed"});const r=await u(e)===true;if(!r&&n!=="/api/health"
)return respond(403,{error:"For administrators only"});const s=e.method==="POST";if(s&&!e.headers.get("Content-Type"
)?.startsWith("application/json")){return respond(415,{error:"Send Content-Type: application/json"})}try{
const a=await l(s?"POST":"GET",n,{patience:3e3,insist:true,...s&&{body:await e.text()}});if([401,403].includes(a.status)
)throw problemOf(a);if(r)return respond(a.status,a.text);const{status:o,score:i}=JSON.parse(a.text);return respond(
a.status,{status:i===undefined?"unknown":o,score:i})}catch(e){if(isSignal(e)||isNotImitated(e))throw e;const{message:c
}=describe(e);d(`${n} cannot be served: ${c}`,n);return respond(503,{status:"unknown",...r&&{error:c}})}};
const valueTagsMax=32;const tagBytesMax=256;const imitatedValuesMax=1e5;function spanIn({query:e},t,n){return e.has(t
)?inMilliseconds(e.get(t),t):n}function checkKey(e){if(!e||utf8Of(e).length>keyBytesMax){throw new Refusal(400,
"invalid_key",`A key must be 1 to ${keyBytesMax} bytes long.`)}}function checkTags(e){if(e.length>valueTagsMax||e.some(
e=>!e||utf8Of(e).length>tagBytesMax)){throw new Refusal(422,"invalid_parameter",
`A value takes ${valueTagsMax} tags of 1 to ${tagBytesMax} bytes.`)}}function imitatedCache({now:o,waitFor:n}){
const i=new Map;const c=new Map;function fresh(e){const t=i.get(e);return t&&o()<t.freshUntil?t:undefined}
function leaseOf(e){const t=c.get(e);return t&&o()<t.until?t:undefined}const a=(e,t={})=>({...answerWith(e?200:404,{},t
),text:e?.text??""});function readOrLease(e,t){const n=i.get(e);if(fresh(e))return a(n);const r=n&&o(
)<n.keptUntil?n:undefined;if(leaseOf(e))return r&&a(r);const s=randomName();c.set(e,{token:s,until:o()+t,
invalidatedTags:new Set});return a(r,{[leaseField]:s})}function drop(e){i.delete(e);c.delete(e)}return{
async"GET /v1/cache/*"(e,t){checkKey(t);if(!e.query.has("refresh"))return a(fresh(t));return await n(()=>readOrLease(t,
spanIn(e,"refresh",0)),spanIn(e,"wait",0))??a(undefined)},"POST /v1/cache/batch":({body:e})=>answerWith(200,{
results:JSON.parse(e).operations.map(({key:e})=>{const t=fresh(e);if(!t)return{status:404};
const n=t.freshUntil<Infinity?spanText(t.freshUntil-o()):null;return{status:200,value:base64Of(utf8Of(t.text)),ttl:n}})}
),"PUT /v1/cache/*"(e,t){checkKey(t);const n=e.query.getAll("tags");checkTags(n);const[r,s]=[e.headers[leaseField],
leaseOf(t)];if(r&&r!==s?.token)throw new Refusal(409,"refresh_stale","The lease has ended.");c.delete(t);if(r&&n.some(
e=>s?.invalidatedTags.has(e))){throw new Refusal(409,"refresh_stale","A tag was invalidated during the load.")}if(
i.size>=imitatedValuesMax&&!i.has(t))throw notImitated(`more than ${imitatedValuesMax} values`);const a=o()+spanIn(e,
"ttl",Infinity);i.set(t,{text:e.body,tags:n,freshUntil:a,keptUntil:a+spanIn(e,"stale",0)});return answerWith(201)},
"DELETE /v1/cache/*/refresh"({headers:e},t){if(leaseOf(t)?.token===e[leaseField])c.delete(t);return answerWith(204)},
"DELETE /v1/cache/*"(e,t){checkKey(t);drop(t);return answerWith(204)},"DELETE /v1/cache"({query:e}){const[t,n]=[e.get(
"tag"),e.get("prefix")];if(t!==null&&n===null){checkTags([t]);for(const[r,s]of i)if(s.tags.includes(t))i.delete(r);for(
const a of c.values())a.invalidatedTags.add(t)}else if(n&&t===null){for(const r of[...i.keys(),...c.keys()])if(
r.startsWith(n))drop(r)}else{throw new Refusal(422,"invalid_parameter",
"Give either a tag or a prefix that is not empty.")}return answerWith(200,{pending:[]})}}}const jobDefaults={
queue:"default",priority:5,maxAttempts:20,base:15e3,max:36e5};const payloadBytesMax=1<<20;const jobTagsMax=10;
const nameBytesMax=512;const isJobName=e=>typeof e==="string"&&/^[^\x00-\x1f\x7f]+$/.test(e)&&utf8Of(e
).length<=nameBytesMax;const isSpan=e=>/^\d+(\.\d+)?(ms|s|m|h|d)?$/.test(String(e));const integerIn=(t,n
)=>e=>Number.isInteger(e)&&e>=t&&e<=n;const oneOf=(...t)=>e=>t.includes(e);const objectOf=(o,...i)=>(e,t)=>{if(
typeof e!=="object")return false;for(const n of[...i,...Object.keys(e)]){const[r,s]=[e[n],`${t}/${n}`];if(!Object.keys(o
).includes(n))throw new Refusal(422,"invalid_body",`${s} is an unknown member`);
const a=r===undefined||r===null?!i.includes(n):o[n](r,s);if(!a)throw new Refusal(422,"invalid_body",
`${s} cannot be ${JSON.stringify(r)}`)}return true};function followUpRules(){const e=objectOf({count:integerIn(1,
Infinity),per:isSpan},"count","per");return{type:isJobName,payload:()=>true,priority:integerIn(0,9),
maxAttempts:integerIn(1,1e3),timeout:isSpan,tags:e=>Array.isArray(e)&&e.length<=jobTagsMax&&e.every(isJobName),
limit:objectOf({key:isJobName,concurrency:integerIn(1,1e4),rate:e},"key"),backoff:objectOf({kind:oneOf("fixed","linear",
"exponential"),base:isSpan,max:isSpan,jitter:e=>e>=0&&e<=1})}}function checkJob(t){const e=objectOf(followUpRules(),
"type");objectOf({...followUpRules(),queue:isJobName,delay:isSpan,onComplete:e,onDead:e,
runAt:e=>!t.delay&&!Number.isNaN(Date.parse(e)),unique:objectOf({key:isJobName,until:oneOf("finished","started","window"
),window:isSpan},"key")},"type")(t,"");const{base:n,max:r}=backoffOf(t);if(r<n)throw new Refusal(422,"invalid_body",
"/backoff/max is less than base");if(utf8Of(JSON.stringify(t.payload??null)).length>payloadBytesMax){throw new Refusal(
413,"payload_too_large",`The payload has more than ${payloadBytesMax} bytes.`)}}function backoffOf({backoff:e}){const[t,
n]=[e?.base,e?.max].map(e=>e==null?undefined:inMilliseconds(e,"backoff"));return{base:t??Math.min(jobDefaults.base,
n??Infinity),max:n??Math.max(jobDefaults.max,t??0)}}function pauseAfter(e,t){const{base:n,max:r}=backoffOf(t);const s={
fixed:1,linear:e,exponential:2**(e-1)}[t.backoff?.kind??"exponential"];return Math.min(n*s,r)}const imitatedJobsMax=1e5;
const attemptsShownMax=10;let lastSerial=0;const nextSerial=()=>(++lastSerial).toString(16).padStart(16,"0");
const priorityOf=e=>e.given.priority??jobDefaults.priority;
const attemptsMaxOf=e=>e.given.maxAttempts??jobDefaults.maxAttempts;const keyIn=(e,t)=>JSON.stringify([e,t]);
function shownParts(e){const{type:t,payload:n=null,queue:r,tags:s=[],...a}=JSON.parse(JSON.stringify(e));
const o=s?.filter(e=>e!==typedTag);return{type:t,payload:payloadOf({payload:n,tags:s}),options:{...a,...o?.length&&{
tags:o}}}}function shownJob({id:e,queue:t,given:n,idempotencyKey:r,runAt:s,attempt:a}){const{type:o,payload:i,options:c
}=shownParts(n);return{id:e,type:o,payload:i,queue:t,options:{...c,...r&&{idempotencyKey:r}},runAt:new Date(s),attempt:a
}}function imitatedJobs({now:l,waitFor:i}){const o=new Map;const d=new Map;const r=new Map;const f=new Map;
const a=new Map;function uniqueHolder(e,{unique:t}){const n=t&&r.get(keyIn(e,t.key));return n&&l(
)<n.until?n.job:undefined}function takeUniqueKey(e){const{unique:t}=e.given;if(!t||uniqueHolder(e.queue,e.given))return;
const n=e.enqueuedAt+inMilliseconds(t.window??Infinity,"window");r.set(keyIn(e.queue,t.key),{job:e,until:n})}
function freeUniqueKey(e,...t){const{unique:n}=e.given;if(!n||!t.includes(n.until)||uniqueHolder(e.queue,e.given)!==e
)return;r.delete(keyIn(e.queue,n.key))}function add(e,t,n){if(o.size>=imitatedJobsMax)throw notImitated(
`more than ${imitatedJobsMax} jobs`);const r=l();const s=t.runAt?Date.parse(t.runAt):r+inMilliseconds(t.delay??0,"delay"
);const a={id:nextSerial(),queue:e,given:t,idempotencyKey:n,state:"waiting",enqueuedAt:r,runAt:Math.max(s,r),attempt:0,
attempts:[]};o.set(a.id,a);takeUniqueKey(a);return a}function enqueueOnce({body:e,headers:t,query:n}){
const r=JSON.parse(e);checkJob(r);const s=r.queue??jobDefaults.queue;const a=t["Idempotency-Key"];const o=f.get(keyIn(s,
a));if(o&&l()<o.until){if(o.body===e)return o.answer;throw new Refusal(422,"idempotency_key_reused",
"This Idempotency-Key was already used with a different body.")}const i=n.get("keyFor");const c=uniqueHolder(s,r);
const u=c?answerWith(200,{id:c.id,duplicate:true}):answerWith(202,{id:add(s,r,i?undefined:a).id});f.set(keyIn(s,a),{
body:e,answer:u,until:l()+inMilliseconds(i??"24h","keyFor")});return u}function countAgainstLimit({queue:t,given:{
limit:n}}){if(!n)return;const r=l()-inMilliseconds(n.rate?.per??0,"per");const e=(a.get(keyIn(t,n.key))??[]).filter(
e=>e>r);const s=[...o.values()].filter(e=>e.state==="leased"&&e.queue===t&&e.given.limit?.key===n.key);if(e.length>=(
n.rate?.count??Infinity)||s.length>=(n.concurrency??Infinity)){throw notImitated(
`a job that waits for its limit '${n.key}'`)}a.set(keyIn(t,n.key),[...e,l()])}function due(t,n){const r=l();return[
...o.values()].filter(e=>e.state==="waiting"&&e.runAt<=r).filter(e=>t.includes(e.given.type)&&e.queue===(n??e.queue)
).sort((e,t)=>priorityOf(t)-priorityOf(e)||e.runAt-t.runAt)}function lease(e){countAgainstLimit(e);freeUniqueKey(e,
"started");e.state="leased";e.token=nextSerial();e.attempts=[...e.attempts,{number:++e.attempt,outcome:"running"}
].slice(-attemptsShownMax);return JSON.parse(JSON.stringify({...s(e),token:e.token}))}const s=e=>({id:e.id,
queue:e.queue,type:e.given.type,payload:e.given.payload??null,tags:e.given.tags??[],attempt:e.attempt,
maxAttempts:attemptsMaxOf(e),priority:priorityOf(e),enqueuedAt:new Date(e.enqueuedAt)});function stateOf(e){if(
e.state!=="waiting")return e.state;return e.runAt<=l()?"ready":e.attempts.at(-1
)?.outcome==="failed"?"retrying":"scheduled"}function known(e){const t=o.get(e);if(!t)throw new Refusal(404,"not_found",
"There is no such job.");return t}function end(e,t,n){e.state=t;freeUniqueKey(e,"started","finished");const r={
completed:e.given.onComplete,dead:e.given.onDead,cancelled:undefined}[t];if(!r)return;const s={payload:r.payload??null,
parent:{id:e.id,state:t,attempt:e.attempt,...n}};add(e.queue,{...r,payload:s,tags:[...r.tags??[],`parent:${e.id}`]})}
const e=(s,a)=>({body:e},t)=>{const[n,r]=[known(t),JSON.parse(e)];if(n.state!=="leased"||n.token!==r.token
)throw new Refusal(409,"lease_lost","The lease has ended.");Object.assign(n.attempts.at(-1),{outcome:s},r.error&&{
error:r.error});a(n,r);return answerWith(200)};function putBack(e,t){e.state="waiting";e.runAt=l()+t}const c=(
)=>new Refusal(409,"conflict","The job's current state does not allow this.");const t={"POST /v1/jobs":enqueueOnce,
async"POST /v1/queues/*/lease"({body:e,signal:t},n){const{types:r,max:s,wait:a}=JSON.parse(e);const o=await i(()=>{
const e=due(r,n).slice(0,s).map(lease);return e.length?e:undefined},inMilliseconds(a,"wait"),t);return answerWith(200,{
jobs:o??[]})},"GET /v1/queues/*":(e,t)=>answerWith(200,{name:t,paused:false}),"POST /v1/jobs/*/extend":e("running",(
)=>undefined),"POST /v1/jobs/*/complete":e("completed",(e,{result:t})=>{e.result=t;end(e,"completed",{result:t??null})}
),"POST /v1/jobs/*/fail":e("failed",(e,{error:t,retry:n})=>{if(n===false||e.attempt>=attemptsMaxOf(e))end(e,"dead",{
error:t});else putBack(e,pauseAfter(e.attempt,e.given))}),"POST /v1/jobs/*/release":e("released",(e,{retryIn:t})=>{
e.attempt--;putBack(e,inMilliseconds(t,"retryIn"))}),"GET /v1/jobs/*"({query:e},t){const n=known(t);if(e.has("wait")&&[
"waiting","leased"].includes(n.state))throw notImitated("waiting for a job to end");return answerWith(200,{...s(n),
state:stateOf(n),result:n.result,attempts:n.attempts})},"POST /v1/jobs/*/cancel"(e,t){const n=known(t);if(
n.state==="completed"||n.state==="dead")throw c();if(n.state==="leased")n.attempts.at(-1).outcome="cancelled";end(n,
"cancelled");return answerWith(200)},"POST /v1/jobs/*/retry"(e,t){const n=known(t);if(n.state==="leased")throw c();if(
n.state!=="waiting"){n.attempt=0;n.result=undefined;takeUniqueKey(n)}putBack(n,0);return answerWith(200)},
"PUT /v1/queues/*/schedules/*"({body:e},t,n){const{cron:r,timeZone:s="UTC",misfire:a,job:o}=JSON.parse(e);checkJob(o);
const{type:i,payload:c,options:u}=shownParts(o);d.set(keyIn(t,n),{id:n,cron:r,timeZone:s,type:i,payload:c,queue:t,
options:{...u,...a&&{misfire:a}}});return answerWith(200)},"DELETE /v1/queues/*/schedules/*":(e,t,n)=>answerWith(
d.delete(keyIn(t,n))?204:404)};return{routes:t,waiting:()=>[...o.values()].filter(e=>e.state==="waiting").map(shownJob),
schedules:()=>[...d.values()],leaseNext(e){const[t]=due(e);return t&&{leased:lease(t),shown:shownJob(t),isDead:(
)=>t.state==="dead"}}}}const imitatedWaitsMax=1e4;function testClock(){let t=0;let a=false;const o=[];const i=(
)=>Date.now()+t;function wake(){for(const e of o.splice(0))e()}return{now:i,wake:wake,async waitFor(e,t,n){const r=i()+t
while(!a&&!n?.aborted){const s=e();if(s!==undefined||i()>=r)return s;if(o.length>=imitatedWaitsMax)throw notImitated(
`more than ${imitatedWaitsMax} requests that wait`);n?.addEventListener("abort",wake);await new Promise(e=>o.push(e));
n?.removeEventListener("abort",wake)}return undefined},advance(e){t+=e;wake()},end(){a=true;wake()}}}
function imitatedBreakers({now:t}){const n=new Map;const s=new Set;function named(e){if(!n.has(e))n.set(e,ownBreaker(t))
return n.get(e)}return{setBreaker(e,t){n.delete(e);if(t)s.add(e);else s.delete(e)},routes:{
"POST /v1/breakers/*/acquire"(e,t){if(s.has(t))return answerWith(200,{allow:false,state:"forced_open"});const{allow:n,
isProbe:r}=named(t).acquire();return answerWith(200,{allow:n,state:!n?"open":r?"half_open":"closed"})},
"POST /v1/breakers/*/report"({body:e},t){for(const{outcome:n,status:r}of JSON.parse(e).reports){if(n!=="ignored"||r
)named(t).note(n==="failure"&&!isCallerError({status:r}))}return answerWith(204)}}}}function imitatedNode(){
const d=testClock();const e=imitatedJobs(d);const t=imitatedBreakers(d);const f=Object.entries({...imitatedCache(d),
...e.routes,...t.routes,"POST /v1/metrics/events":()=>answerWith(202)}).map(([e,t])=>({pattern:new RegExp(`^${e.replace(
/\*/g,"([^/]*)")}$`),route:t}));return{jobs:e,advance:d.advance,end:d.end,setBreaker:t.setBreaker,async answer(e,t,{
body:n="",headers:r={},signal:s}){const[a,o=""]=t.split("?");const i=`${e} ${a}`;const c=f.find(({pattern:e})=>e.test(i)
);if(!c)throw notImitated(i);const u=new URLSearchParams(o.replace(/,/g,"&tags="));try{const l=c.pattern.exec(i).slice(1
).map(decodeURIComponent);return await c.route({query:u,headers:r,body:n,signal:s},...l)}catch(e){if(
e instanceof Refusal)return e.answer;throw e}finally{d.wake()}}}}const drainAttemptsMax=1e4;let restoreCurrent;
function pushedRequest(e,t){const{queue:n,priority:r,maxAttempts:s}=jobDefaults;const[a,o]=[nextSerial(),Math.floor(
Date.now()/1e3)];const i=JSON.stringify({id:a,queue:n,priority:r,maxAttempts:s,attempt:1,enqueuedAt:new Date,tags:[],
...e});const c=base64Of(hmacOf(t,utf8Of(`${a}.${o}.${i}`)));return new Request("http://localhost/",{method:"POST",
body:i,headers:{"Content-Type":"application/json","webhook-id":a,"webhook-timestamp":`${o}`,
"webhook-signature":`v1,${c}`}})}function testTribeOver(i,c){const n=utf8Of(randomName());let t=imitatedNode();const r={
answer:(...e)=>t.answer(...e),signingKey:`whsec_${base64Of(n)}`,workers:[]};function inUse(){if(i.standIn()===r)return t
throw new TribeError("This test has restored the client. Call useTestTribe() again.",0,"restored")}async function drain(
t,n={}){i.checkOptions("drain",n,"timeout isFailure keepResult waitsForBreakers");const r={completed:[],failed:[]};for(
let e=0;e<drainAttemptsMax;e++){const s=inUse().jobs.leaseNext(Object.keys(t));if(!s)return r;const{word:a,error:o
}=await c(s.leased,t[s.leased.type],n);if(isSignal(o))throw o;if(a==="complete")r.completed.push(s.shown);if(a==="fail"
)r.failed.push({...s.shown,error:o,isDead:s.isDead()})}throw new TribeError(
`drain gives up after ${drainAttemptsMax} attempts. Do jobs enqueue each other?`,0,"endless_drain")}function restore(){
if(i.standIn()!==r)return;for(const e of r.workers)e.abort();t.end();i.reset(undefined)}restoreCurrent?.();
restoreCurrent=restore;i.reset(r);return{get jobs(){return inUse().jobs.waiting()},get schedules(){return inUse(
).jobs.schedules()},drain:drain,restore:restore,advance(e){const t=inMilliseconds(e,"advance");if(t<0||t===Infinity
)throw optionError(`advance: the clock cannot move by ${e}`);inUse().advance(t)},breaker:e=>({open:()=>inUse(
).setBreaker(e,true),close:()=>inUse().setBreaker(e,false)}),request:(e,t)=>pushedRequest(jobOf(e,t??null,{},i.warn),n),
reset(){inUse().end();t=imitatedNode();i.reset(r)}}}function assemble(e){const t=connect(e);const n=metricsOver(t);
const r=jobRequestsOver(t);const{runLeased:s,...a}=workersOver(t,r);const o={...cacheOver(t),...jobsOver(t,r),...a,
...breakersOver(t,n.track),...n,adminHandler:adminOver(t)};return{tribe:o,connection:t,runLeased:s}}
export function createTribe(e={}){return assemble(e).tribe}const standardParts=assemble({});
const standard=standardParts.tribe;export function useTestTribe(){return testTribeOver(standardParts.connection,
standardParts.runLeased)}export const cacheWithRefresh=standard.cacheWithRefresh;export const get=standard.get;
export const set=standard.set;export const del=standard.del;export const invalidate=standard.invalidate;
export const enqueue=standard.enqueue;export const processQueue=standard.processQueue;
export const worker=standard.worker;export const receive=standard.receive;export const schedule=standard.schedule;
export const unschedule=standard.unschedule;export const getJob=standard.getJob;
export const cancelJob=standard.cancelJob;export const retryJob=standard.retryJob;export const breaker=standard.breaker;
export const safeStripeCall=standard.safeStripeCall;export const safeEmailCall=standard.safeEmailCall;
export const safeDatabaseCall=standard.safeDatabaseCall;export const track=standard.track;
export const withMetrics=standard.withMetrics;export const adminHandler=standard.adminHandler;

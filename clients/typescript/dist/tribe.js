export class TribeError extends Error{name="TribeError";status;code;constructor(e,t=0,n="unreachable"){super(e);
this.status=t;this.code=n}}export class Discard extends Error{name="Discard";isDiscard=true}const clock=()=>Math.floor(
performance.timeOrigin+performance.now());const units={ms:1,s:1e3,m:6e4,h:36e5,d:864e5};function inMilliseconds(e,t){
const[,n,s="s"]=/^(-?[\d.]+(?:e[+-]?\d+)?|Infinity)(ms|s|m|h|d)?$/.exec(String(e))??[];const r=Number(n)*units[s];if(
Number.isNaN(r))throw optionError(`${t}: '${e}' is not a time span such as 300, '5m' or '250ms'`);return r}
function timeOf(e){const[,t]=/^(\d{4}-\d\d-\d\d)[T ](?!24)\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)$/i.exec(String(e)
)??[];return t&&new Date(t).toJSON()?.startsWith(t)?Date.parse(String(e)):NaN}const optionError=e=>new TribeError(e,422,
"invalid_option");const spanText=e=>`${Math.ceil(e)}ms`;const after=(e,t)=>setTimeout(t,Math.min(Math.max(e,0),2**31-1))
function stopTimer(e){if(e!==undefined)clearTimeout(e)}const sleep=t=>new Promise(e=>after(t,e));async function within(t
,e,n){if(t===Infinity)return e;let s;const r=new Promise(e=>{s=after(t,e)}).then(n);try{return await Promise.race([e,r])
}finally{stopTimer(s)}}async function limited(t,n,e){return within(t,e(),()=>{const e=Object.assign(new Error(
`No result within ${t} ms`),{name:"TimeoutError"});after(0,()=>n.abort(e));throw e})}const halves=/[\ud800-\udfff]/gu;
const segment=e=>encodeURIComponent(String(e).replace(halves,e=>`%${e.charCodeAt(0).toString(16)}`));const shortened=(e,
t)=>String(e).slice(0,t).replace(halves,"");const marked=/^\$+(date|bigint|map|set):/;
const isBytes=e=>ArrayBuffer.isView(e)||e instanceof ArrayBuffer||typeof Blob!=="undefined"&&e instanceof Blob;
const isHollow=e=>typeof e==="object"&&e!==null&&!Array.isArray(e)&&(e.constructor?.name??"Object"
)!=="Object"&&!Object.keys(e).length;function encode(e,a,o){let i=false;const c=new WeakSet;const t=JSON.stringify(e,
function(e,t){if(e==="0"&&c.has(this))return t;const n=a?this[e]:t;if(n instanceof Date&&t)return`$date:${t}`;if(
typeof n==="bigint"){i=true;return`$bigint:${n}`}if(t instanceof Map||t instanceof Set){i=true;const r=[
t instanceof Map?"$map:":"$set:",...t];c.add(r);return r}const s=typeof t==="object"&&[this[e],t].find(isBytes);if(s)o(
`the bytes of this ${s.constructor.name} will not come back as such; pass them as base64 text`);if(
typeof t?.then==="function"){o("a Promise travels as JSON, and will not come back as such; await it first")}else if(
t instanceof RegExp||t instanceof Error||!s&&isHollow(t)){o(
`a ${t.constructor.name} travels as JSON, and will not come back as such`)}if(typeof t==="string"&&typeof this[e
]?.toFixed==="function"){o("a Decimal comes back as text, whatever its type says; convert it first")}
return typeof t==="string"&&marked.test(t)?`$${t}`:t});return{text:t,hasTypes:i}}function warnOfLosses(e,n){if(!encode(e
,false,n).hasTypes)return;JSON.stringify(e,(e,t)=>{if(t instanceof Map||t instanceof Set){n(
`a ${t.constructor.name} becomes {} in an event, a job's result or a follow-up job; pass an array`)}
return typeof t==="bigint"?null:t})}function decode(e){const t=(e,t)=>{if(Array.isArray(t)&&(t[0]===Map||t[0]===Set)
)return new t[0](t.slice(1));if(typeof t!=="string"||!marked.test(t))return t;if(t.startsWith("$date:"))return new Date(
t.slice(6));if(t.startsWith("$bigint:"))return BigInt(t.slice(8));return t==="$map:"?Map:t==="$set:"?Set:t.replace(
/^\$\$/,"$")};try{return JSON.parse(e,e.includes('"$')?t:undefined)}catch{return e}}const plainJSON=e=>JSON.stringify(e,
(e,t)=>typeof t==="bigint"?String(t):t);function causes(e){const t=[e];while(t.length<5&&Object(t.at(-1)).cause)t.push(
Object(t.at(-1)).cause);return t}
const signalDigest=/^(NEXT_|DYNAMIC_SERVER_USAGE|BAILOUT_TO_C|HANGING_PROMISE_REJECTION)/;const isSignal=e=>causes(e
).some(e=>signalDigest.test(e?.digest)||e?.code==="NEXT_STATIC_GEN_BAILOUT"||e?.$$typeof===Symbol.for("react.postpone"))
const isBreakerOpen=e=>causes(e).some(e=>e?.code==="breaker_open");const isDiscard=e=>Object(e
).isDiscard===true||describe(e).name==="Discard";const isNotImitated=e=>e?.code==="not_imitated";
const unconnected=new RegExp([
"ERR_INVALID_URL|Invalid URL|Failed to parse URL|bad port|unknown scheme|includes credentials",
"ENOTFOUND|EAI_AGAIN|getaddrinfo|dns error",
"ECONNREFUSED|\\bconnect E[A-Z]+|UND_ERR_CONNECT_TIMEOUT|Connection ?Refused|FailedToOpenSocket|Unable to connect",
"tcp connect error|error trying to connect|\\(Connect\\)","cert|WRONG_VERSION_NUMBER|before secure TLS connection"
].join("|"),"i");const isUnconnected=e=>causes(e).some(e=>unconnected.test(`${e?.code} ${String(e?.message).replace(
/\w+:\/\/\S*/g,"")}`));function statusOf(e){return causes(e).flatMap(e=>[e?.statusCode,e?.status,e?.response?.status,
e?.response?.statusCode,e?.$metadata?.httpStatusCode,e?.errors&&e.code]).map(e=>typeof e==="string"?Number(e):e).find(
e=>Number.isInteger(e)&&e>=100&&e<600)}const codesOf=e=>causes(e).flatMap(t=>[t?.name,t?.code,t?.sqlState,t?.meta?.code,
...["originalCode","state","kind"].map(e=>t?.meta?.driverAdapterError?.cause?.[e]),
t?.code==="EENVELOPE"&&t.responseCode>=500&&`SMTP ${t.command??"RCPT TO"}`]).filter(e=>typeof e==="string");
const hasCode=(e,n)=>codesOf(e).some(t=>n.some(e=>typeof e==="string"?e===t:e.test(t)));const missingRowCodes=["P2025",
"RUNTIME.NO_ROWS","PGRST116"];const invalidFormCodes=["ZodError","$ZodError"];const invalidQueryCodes=[
"PrismaClientValidationError",/^ORM\.\w+$/];const requestCodes=[...missingRowCodes,...invalidFormCodes,/^22[\dA-Z]{3}$/,
/^23[\dA-Z]{3}$/,"P0001",/^P200[0-7]$/,/^P201[1-9]$/,"P2020","P2023","P2033","P2034",
/^(Unique|Null|ForeignKey)ConstraintViolation$/,"LengthMismatch","ValueOutOfRange",/^PGRST1\d\d$/,"SMTP RCPT TO",
"SMTP DATA"];const applicationCodes=[...invalidQueryCodes,/^42[\dA-Z]{3}$/,"P2021","P2022","P2008","P2009","P2026",
"P2027","P2029","P2030","P2031","P2035","TableDoesNotExist","ColumnNotFound",/^PGRST2\d\d$/,"SMTP MAIL FROM"];
const accountLimitCodes=["ER_TOO_MANY_USER_CONNECTIONS","1203","ER_USER_LIMIT_REACHED","1226"];const rateLimitCodes=[
"rate_limit",/^Throttling/,"ProvisionedThroughputExceededException","RequestLimitExceeded","TooManyRequestsException"];
const isBadQuery=e=>isCallerError(e)&&hasCode(e,[...requestCodes,...applicationCodes]);const hasVisitorLeft=e=>hasCode(e
,["ResponseAborted"]);const isUnanswered=e=>hasVisitorLeft(e)||hasCode(e,[...invalidQueryCodes,...invalidFormCodes]);
const isRateLimit=e=>statusOf(e)===429||statusOf(e)===400&&hasCode(e,rateLimitCodes);
const isDisguisedOutage=e=>statusOf(e)===424||statusOf(e)===400&&isRateLimit(e);function blameOf(e){if(
isDisguisedOutage(e)||hasCode(e,accountLimitCodes))return"service";const t=statusOf(e)??0;if(t===402||hasVisitorLeft(e)
)return"visitor";if(hasCode(e,applicationCodes))return"application";if(hasCode(e,requestCodes)||[404,409,410,422
].includes(t))return"request";return t>=400&&t<500&&![408,425,429].includes(t)?"application":"service"}
const isCallerError=e=>blameOf(e)!=="service";const isSchemaMismatch=e=>hasCode(e,invalidFormCodes)&&blameOf(e
)==="request";const isNotFound=e=>causes(e).some(e=>/^NEXT_(NOT_FOUND|HTTP_ERROR_FALLBACK;404)/.test(e?.digest)
)||hasCode(e,missingRowCodes)||statusOf(e)===404&&blameOf(e)==="request";const isAccessDenied=e=>[401,403].includes(
statusOf(e)??0);function outcomeOf({error:e,isMistake:t}){if(t!==false&&isUnanswered(e))return{outcome:"ignored"};if(
t??isBadQuery(e))return{outcome:"ignored",status:400};return{outcome:"failure",status:t===false||isDisguisedOutage(e
)?undefined:statusOf(e)}}function retryAfterOf(e){const t=e?.headers??e?.response?.headers;const n=Number(
typeof t?.get==="function"?t.get("retry-after"):t?.["retry-after"]);return n>0?Math.min(n,86400)*1e3:undefined}
const looksLikeResponse=e=>typeof e?.ok==="boolean"&&typeof e.status==="number"&&"headers"in e;const answerMembers=[
"data","error","headers","success","count","status","statusText"];
const isFailedAnswer=e=>typeof e?.error?.message==="string"&&("headers"in e||"statusText"in e)&&Object.keys(e).every(
e=>answerMembers.includes(e));const errorAmong=e=>e.filter(isFailedAnswer).map(e=>returnedError(e)).find(e=>e&&(
!isCallerError(e)||statusOf(e)===401));function returnedError(e,t){if(!t&&Array.isArray(e))return errorAmong(e);
const n=looksLikeResponse(e);const s=!n&&e?.error&&"data"in e&&(e.data===null||typeof e.data==="object"&&!Array.isArray(
e.data)&&Object.values(e.data).every(e=>e===null));if(!(t?t(e):s||n&&(e.status>=500||e.status===429))){return undefined}
const{name:r,message:a}=describe(e?.error??e);return Object.assign(new Error(
n?`The answer was ${e.status} ${e.statusText}`.trim():a),{name:n?"Response":r,stack:"",headers:e?.headers,
status:statusOf(e?.error)??statusOf(e),code:e?.error?.code})}const deniedResponse=e=>looksLikeResponse(e
)&&isAccessDenied(e)?returnedError(e,()=>true):undefined;function joinedWithin(e,t){let n=e-2*(t.length-1);let s=n;for(
const[r,a]of t.map(e=>e.length).sort((e,t)=>e-t).entries()){s=Math.floor(n/(t.length-r));if(a>s)break;n-=a}return t.map(
e=>shortened(e,s)).join(": ")}const withoutParameters=e=>String(e).replace(/\nparams:[^]*?(?=\n {4}at |$)/,"");
function describe(e,t=1e3){try{const n=causes(e).flatMap(e=>[e,...Array.isArray(e?.errors)?e.errors.slice(0,5):[]]);
const s=n.map(e=>typeof e?.message==="string"?e.message||e.code:typeof e==="object"?plainJSON(e):String(e));const{
name:r="Error",type:a,constructor:o}=typeof e==="object"&&e||{};const i=typeof a==="string"&&/^\w+Error$/.test(a
)?a:o?.name;const c=n.map(e=>e?.stack??(e?.message&&plainJSON(e))).filter(e=>e);return{name:shortened(
r==="Error"&&e instanceof Error&&i||r,80),message:joinedWithin(t,[...new Set(s)].filter(e=>e).map(withoutParameters)),
detail:c.map(e=>shortened(withoutParameters(e),4e3/c.length)).join("\nCaused by: ")}}catch{return{name:"Error",
message:Object.prototype.toString.call(e),detail:""}}}function variable(e,t=false){try{
const n=t||typeof Deno==="undefined"||Deno.permissions.querySync({name:"env",variable:e}).state==="granted";
return n?process.env[e]:undefined}catch{return undefined}}const isBuilding=()=>variable("NEXT_PHASE"
)==="phase-production-build";const globals=globalThis;const isCloudflare=(
)=>globals.navigator?.userAgent==="Cloudflare-Workers";const randomName=()=>globals.crypto?.randomUUID?.()??[Date.now(),
Math.random(),Math.random()].map(e=>e.toString(36).replace("0.","")).join("-");function currentRequest(){
const e=globalThis;try{return(e[Symbol.for("@next/request-context")]??e[Symbol.for("@vercel/request-context")])?.get?.()
}catch{return undefined}}function platformOf(n){const s=new Set;let i;const r=[()=>s.clear()];function onReset(e){
r.push(e)}function reset(e){i=e;for(const t of r)t()}function warn(e,t=e){if(s.has(t)||s.size>=100)return;s.add(t);
console.warn(`Tribe: ${e}`)}function warnOfError(e,t){if(isSignal(t))return;const{name:n,message:s}=describe(t);const{
code:r}=Object(t);warn(`${e}: ${n}: ${s}`,[e,n,typeof r==="string"&&r,statusOf(t)].join())}function checkOptions(e,t,n){
const s=n.split(" ");for(const r of typeof t==="object"?Object.keys(t??{}):[String(t)]){if(!s.includes(r))warn(
`${e} ignores the option '${r}'; it knows ${s.join(", ")}`)}}const a=e=>e.catch(e=>warnOfError(
"work in the background failed",e)).catch(()=>undefined);function handOver(e){try{const t=n.waitUntil?n:currentRequest()
t?.waitUntil?.(e);if(!t?.waitUntil&&!i&&isCloudflare()){warn(
"refreshes, breaker reports and metrics are lost: give createTribe the waitUntil of 'cloudflare:workers'")}
return Boolean(t?.waitUntil)}catch(e){if(e instanceof TypeError)warnOfError(
"waitUntil failed; pass work => context.waitUntil(work)",e);return false}}function inBackground(e){handOver(a(e))}
async function handOverOrFinish(e){const t=a(e);if(!handOver(t))await t}function batched(n,s){let r=[];let a=0;let o=0;
async function sendLater(){o=Math.max(a+n,clock());await sleep(Math.min(o-clock(),n));a=clock();const e=r;r=[];while(
e.length){let n=0;const t=e.findIndex((e,t)=>(n+=e.length)>3e5||t===1e3);await s(`[${e.splice(0,t>0?t:e.length)}]`)}}
onReset(()=>{r=[]});return e=>{if(i)return inBackground(s(JSON.stringify([e])));if(isBuilding())return;if(
!r.length||clock()>o+1e3)inBackground(sendLater());if(r.length<1e4)r.push(JSON.stringify(e))}}return{warn:warn,
warnOfError:warnOfError,checkOptions:checkOptions,inBackground:inBackground,handOverOrFinish:handOverOrFinish,
batched:batched,onReset:onReset,reset:reset,standIn:()=>i}}const placesMax=64;const placeTime=1e3;const waitersMax=5e4;
const waiterTime=3e4;function makePlaces(r=placesMax,t=placeTime){const a=new Set;const o=new Set;function occupy(){
const e={until:clock()+t};a.add(e);return()=>{a.delete(e);admit()}}function admit(){const e=clock();for(const t of a)if(
t.until<=e)a.delete(t);for(const n of o){if(a.size>=r)break;remove(n).resolve(occupy())}}function remove(e){o.delete(e);
stopTimer(e.timer);return e}function lookAgainLater(e,t){e.timer=after(placeTime,()=>{admit();if(!o.has(e))return;if(
clock()<t)lookAgainLater(e,t);else remove(e).reject(new TribeError(
`this request has waited ${waiterTime} ms behind others`))})}return{take(s){admit();if(a.size<r)return occupy();
return new Promise((e,t)=>{if(o.size>=waitersMax)throw new TribeError(
`${waitersMax} requests already wait in this process`);const n={target:s,resolve:e,reject:t};o.add(n);lookAgainLater(n,
clock()+waiterTime)})},dismiss(e,t){for(const n of o)if(n.target===e)remove(n).reject(new TribeError(t))}}}
const connectionTime=3e3;const lateTime=5e3;const cutOffTime=1e4;class ConnectionCut extends Error{}
const readAnswer=async e=>({status:e.status,headers:e.headers,text:await e.text()});function checkServes({status:e,
headers:t,text:n}){if(e===503&&/^(draining|joining|refused)|"code":"draining"/.test(n)){throw new Error(
"it does not serve now")}const s=t.get("Content-Type")?.includes("html")&&!t.has("Cache-Status");if(s&&e!==413
)throw new Error(`a web page came back, with status ${e}`);if(e>=502&&!t.get("Content-Type")?.includes("json"
)&&!n.startsWith("filling")){throw new Error(`a proxy answered with status ${e}`)}}const isRefused=({status:e}
)=>e>=400&&![404,409].includes(e);function lateAnswer(e,t){const n=after(lateTime,t);return e.then(readAnswer).catch((
)=>undefined).finally(()=>clearTimeout(n))}const urlsIn=(e="")=>e.split(",").map(e=>e.trim().replace(/\/+$/,"")).filter(
e=>e).map(e=>e.includes("://")?e:`http://${e}`);const withoutPassword=e=>e.replace(/\/\/.*@/,"//");function connect(t){
const h=platformOf(t);const{warn:u,inBackground:p}=h;const d=makePlaces();let e;let y;h.checkOptions("createTribe",t,
"url browserUrl token waitUntil");h.onReset(()=>{e=undefined});function allNodes(){if(e)return e;y=(t.token??variable(
"TRIBE_TOKEN",t.url===undefined))?.trim();if(y&&/[^ -~]/.test(y)){u(
"TRIBE_TOKEN has a character that no token has, and is not sent");y=undefined}return e=urlsIn(t.url??variable(
"TRIBE_URL",true)).map(e=>({url:e,idle:[],distance:0,failingSince:0,askAgainAt:0,doubtedUntil:0}))}function browserUrls(
){const e=urlsIn(t.browserUrl??variable("TRIBE_BROWSER_URL",t.url===undefined));return(e.length?e:allNodes().map(
e=>e.url)).map(withoutPassword)}async function exchange(e,t,n,s){let r=clock();e.idle=e.idle.filter(
e=>r-e<connectionTime);const a=e.idle.pop()===undefined;const o=(!e.failingSince&&s.patience||250)+(a?750:0);
const i=o+e.distance*(a?3:1)+(s.wait??0);const c=new AbortController;const u=()=>new Error(`no answer in ${i} ms`);
const d=()=>c.abort(u());let l=d;function rethrow(e){const t=!c.signal.aborted&&!isSignal(e)&&!isUnconnected(e);
throw t?new ConnectionCut("",{cause:e}):e}if(s.signal?.aborted)d();s.signal?.addEventListener("abort",d);let f;
let h=false;function startTimer(){r=clock();f=after(i/2,()=>{const e=clock()+i/2;f=after(i/2,()=>{f=after(clock(
)>e+100?o:0,l)})})}try{const p=fetch(e.url+n,{method:t,headers:{"X-Request-Timeout":`${Math.round(o*.8)}ms`,...y&&{
Authorization:`Bearer ${y}`},...s.body!==undefined&&{"Content-Type":"application/json"},...s.headers},
...s.body!==undefined&&{body:s.body},get signal(){if(f===undefined&&!h)startTimer();return c.signal},cache:"no-store",
...{next:{internal:true}}});const m=await new Promise((e,t)=>{p.catch(rethrow).then(e,t);l=()=>{t(u());if(s.onGivenUp
)s.onGivenUp(lateAnswer(p,d));else d()}});stopTimer(f);f=after(1e4,d);const w=await readAnswer(m).catch(rethrow);
checkServes(w);e.idle.push(clock());e.distance=Math.max(Math.min(e.distance||500,clock()-r),1);e.failingSince=0;return w
}finally{h=true;stopTimer(f);s.signal?.removeEventListener("abort",d)}}async function askNow(n,e,s,r){for(
let t=n.distance>0;;t=false){try{return await exchange(n,e,s,r)}catch(e){if(isSignal(e))throw e;const{message:a
}=describe(e);const o=`${withoutPassword(n.url)}: ${a.replace(/\/\/\S*@/,"//")}`;if(r.signal?.aborted
)throw new TribeError(o);n.idle=[];const i=e instanceof ConnectionCut;if(i)r.onGivenUp?.(Promise.resolve(undefined));if(
t&&i)continue;const c=clock();n.failingSince||=c;n.askAgainAt=c+Math.min(Math.max(c-n.failingSince,500),1e4);if(
!n.distance||/cert/i.test(a))u(`cannot reach ${o}`,n.url);d.dismiss(n,o);throw new TribeError(o)}}}
async function askNode(e,t,n,s){const r=s.wait?undefined:d.take(e);const a=typeof r==="object"?await r:r;try{
return await askNow(e,t,n,s)}finally{a?.()}}async function ask(e,t,n={}){const s=h.standIn();if(s)return s.answer(e,t,n)
if(isBuilding())await fetch("data:,",{cache:"no-store"});const r=allNodes();if(!r.length)throw new TribeError(
"TRIBE_URL is not set",0,"no_url");const a=r.filter(e=>e.failingSince);for(const l of a.filter(e=>e.askAgainAt<clock())
){l.askAgainAt=clock()+1e4;p(askNode(l,"GET","/readyz",{}).catch(()=>undefined))}let o="none did lately";let i;const c=[
];const u=clock();const d=r.filter(e=>!e.failingSince).sort((e,t)=>Number(e.doubtedUntil>u)-Number(t.doubtedUntil>u));
for(const l of[...d,...n.insist?a:[]]){try{const f=await askNode(l,e,t,n);if(
n.skipsOlderNodes&&f.status===404&&problemOf(f).code==="no_such_route"){c.push(f);continue}if(f.status!==503||problemOf(
f).code!=="no_quorum")return f;i=f;l.doubtedUntil=clock()+cutOffTime}catch(e){if(!(e instanceof TribeError))throw e;
o=e.message;if(n.signal?.aborted)break}}if(i)return i;if(c.length===r.length)return c[0];throw new TribeError(
`No Tribe node answers (${o})`)}async function askForVerdict(e,t,n){const s=await ask(e,t,n).catch(e=>{if(isSignal(e
)||isNotImitated(e))throw e;return undefined});if(!s||s.status>=500)return undefined;if(isRefused(s)){const{status:r,
code:a,message:o}=problemOf(s);u(`a node refuses ${e} ${t.replace(/\?.*/,"")}: ${o}`,a+r)}return s}
async function tryToAsk(e,t,n){const s=await askForVerdict(e,t,n);return s&&isRefused(s)?undefined:s}const n=(
)=>h.standIn()!==undefined||allNodes().length>0;return{...h,ask:ask,askForVerdict:askForVerdict,tryToAsk:tryToAsk,
browserUrls:browserUrls,hasNodes:n}}function problemOf({status:e,text:t}){let n={};try{n=Object(JSON.parse(t))}catch{}
const{title:s="Refused",detail:r="no reason given",code:a="unknown",errors:o=[]}=n;const i=o.map(
e=>`${e.pointer??e.parameter??e.header??""} ${e.detail}`.trim());return new TribeError(`${e} ${s}: ${i.join("; ")||r}`,e
,a)}const notImitated=e=>new TribeError(`useTestTribe does not imitate ${e}. Test that against \`tribe dev\`.`,0,
"not_imitated");const answerWith=(e,t={},n={})=>({status:e,headers:new Headers({"Content-Type":"application/json",...n}
),text:JSON.stringify(t)});class Refusal extends Error{answer;constructor(e,t,n){super(n);this.answer=answerWith(e,{
code:t,detail:n})}}const utf8Of=e=>(new TextEncoder).encode(e);const base64Of=e=>btoa(Array.from(e,
e=>String.fromCharCode(e)).join(""));const hiddenErrorInterval=17e3;const hiddenNamesMax=50;const refreshNamesMax=40;
function hiddenWorkOver({hasNodes:n,onReset:e,warn:s},r){const a=new Set;const o=new Map;e(()=>{a.clear();o.clear()});
function admit(e,t){if(!n())return false;if(a.size<t)a.add(e);if(a.has(e))return true;s(
`'${e}' raises no alerts: this process has too many names of refreshes and steps`,`names ${t}`);return false}
function maybeReportError(e,t){if(clock()-(o.get(e)??-Infinity)<hiddenErrorInterval)return;o.set(e,clock());r.error(t,e)
}function begin(e,t){const n=shortened(e,80).trim();const s=performance.now();return{succeed(){if(admit(n,t)
)r.operation(n,true,performance.now()-s)},fail(e){if(isSignal(e)||isBreakerOpen(e)||!admit(n,t))return;r.operation(n,
false,performance.now()-s);maybeReportError(n,e)}}}return{maybeReportError:maybeReportError,beginLoad:e=>begin(
`refresh ${/^[a-z]*/i.exec(e)[0]}`,refreshNamesMax),beginStep:(e,t)=>begin(`step ${e} ${/^\p{L}*/u.exec(t)[0]}`,
hiddenNamesMax)}}const batchKeysMax=100;const keyBytesMax=512;const batchTime="50ms";const batchPause=1e4;
function keyInBatch(e){const t=segment(e);const n=!/^\.{0,2}$/.test(t)&&t.replace(/%../g,"%").length<=keyBytesMax;
return n?decodeURIComponent(t):undefined}function textFromBase64(e){const t=atob(e);if(!/[\x80-\xff]/.test(t))return t;
const n=new Uint8Array(t.length);for(let e=0;e<n.length;e++)n[e]=t.charCodeAt(e);return(new TextDecoder).decode(n)}
function answerOfHit({value:e,ttl:t}){const n=t===null?"":`; ttl=${Math.floor(inMilliseconds(t,"ttl")/1e3)}`;return{
status:200,headers:new Headers({"Cache-Status":`tribe; hit${n}`}),text:textFromBase64(e)}}function readsOver({ask:s,
onReset:e}){const c=new Map;let u=0;e(()=>{u=0});async function send(e){const{status:t,text:n}=await s("POST",
"/v1/cache/batch",{body:JSON.stringify({operations:e.map(e=>({op:"get",key:e}))}),headers:{"X-Request-Timeout":batchTime
}});if(t===200)return JSON.parse(n).results;u=clock()+batchPause;return[]}function begin(e){const t=[];
const n=Promise.resolve().then(()=>{c.delete(e);return t.length>1?send(t):[]});const s={keys:t,results:n};c.set(e,s);
return s}return async function readTogether(e){const t=keyInBatch(e);if(t===undefined||clock()<u)return undefined;
const n=currentRequest();const s=c.get(n);const{keys:r,results:a}=s&&s.keys.length<batchKeysMax?s:begin(n);
const o=r.push(t)-1;try{const i=(await a)[o];return i?.status===200&&!i.contentEncoding?answerOfHit(i):undefined}catch{
return undefined}}}const storeTime=1e3;const deleteTime=2e3;const invalidateTime=5e3;const repairTime=15e3;
const repairPauseMin=250;const repairPauseMax=2e3;const setTimeMax=6e4;const repairsMax=1e3;const repairRequestsMax=8;
function cacheChangesOver({askForVerdict:s,hasNodes:o,inBackground:i,onReset:e,standIn:c,warn:u}){const d=new Map;
const l=new Map;const r=makePlaces(repairRequestsMax,repairTime);let f=0;e(()=>{d.clear();l.forEach(end)});
const a=e=>l.get(e.path)===e;const h=e=>[...d.get(e)?.sets.values()??[]].some(e=>clock()<e+setTimeMax);const p=(e,t)=>s(
"DELETE",e,{patience:e.includes("?")?invalidateTime:deleteTime,insist:true,signal:t});async function change(e,t,n){
const s=++f;const r=d.get(e)??{count:0,sets:new Map,succeeded:0};d.set(e,r);r.count++;if(t){r.sets.set(s,clock());l.get(
e)?.endRequest?.()}try{const a=await n();const o=d.get(e)!==r;if(!a&&!o&&s>r.succeeded)maybeRepair(e,s);if(
!a||a.status>=300)return false;r.succeeded=Math.max(r.succeeded,s);const i=l.get(e);if(i&&i.failed<s)end(i);return true
}finally{r.count--;r.sets.delete(s);if(!r.count&&d.get(e)===r)d.delete(e)}}function maybeRepair(e,t){if(c()||!o())return
const n=clock();const s={path:e,failed:t,dueAt:n+repairPauseMin,until:n+repairTime};const r=l.get(e);if(r){
s.failed=Math.max(t,r.failed);s.dueAt=Math.min(s.dueAt,r.dueAt);end(r)}const[a]=l.values();if(a&&a.until<=n)giveUp(a);
if(l.size>=repairsMax){return u(
`${repairsMax} cache deletions are pending, so further ones are dropped; old values may stay`)}l.set(e,s);i(run(s))}
async function run(t){const e=after(repairTime,()=>giveUp(t));try{for(let e=repairPauseMin*2;a(t);e=Math.min(e*2,
repairPauseMax)){await waitUntilDue(t);if(a(t))await tryOnce(t);t.dueAt=clock()+e}}finally{clearTimeout(e);end(t)}}
function waitUntilDue(t){const e=new Promise(e=>{t.endPause=e});return within(t.dueAt-clock(),e,()=>undefined)}
async function tryOnce(t){const e=await Promise.resolve(r.take(t)).catch(()=>undefined);if(!e)return;try{if(clock(
)>=t.until)giveUp(t);if(!a(t)||h(t.path))return;const n=new AbortController;void new Promise(e=>{t.endRequest=e}).then((
)=>n.abort());if(await p(t.path,n.signal))end(t)}finally{e()}}function giveUp(e){if(!a(e))return;u(
`gave up on DELETE ${e.path} after ${repairTime/1e3} s; old values may stay in the cache`,"repair");end(e)}function end(
e){if(!a(e))return;l.delete(e.path);e.endRequest?.();e.endPause?.();r.dismiss(e,"the repair has ended")}return{put:(e,t,
n)=>change(e,true,()=>s("PUT",`${e}?${t}`,{body:n,patience:storeTime})),remove:e=>change(e,false,()=>p(e))}}
const leaseField="X-Tribe-Refresh";const loadTime=2e4;const memoryMax=8e6;const memoryTime=6e4;const batchValueMax=16e3;
let loadCount=0;function cacheOver(e,a){const{tryToAsk:u,inBackground:d,handOverOrFinish:i,hasNodes:o,warn:c,
checkOptions:l}=e;const t=readsOver(e);const f=cacheChangesOver(e);const r=new Map;let h=0;const p=new Map;let m=0;
e.onReset(hasChanged);function forget(e){h-=r.get(e)?.text.length??0;r.delete(e)}function remember(e,t,n){forget(e);
r.set(e,{text:t,until:clock()+(o()?Math.min(n,memoryTime):n)});h+=t.length;for(const s of r.keys()){if(h<=memoryMax
)break;forget(s)}}function recall(e){const t=r.get(e);return t&&t.until>clock()?t.text:undefined}
function rememberAnswer(e,{headers:t,text:n}){const s=/ttl=(-?\d+)/.exec(t.get("Cache-Status")??"")?.[1];remember(e,n,
s===undefined?Infinity:Number(s)*1e3)}const w=e=>(r.get(e)?.text.length??0)>batchValueMax?undefined:t(e);
function readOptions(t,e){l(t,e,"ttl stale tags");try{const n=inMilliseconds(e.ttl??Infinity,"ttl");
const s=inMilliseconds(e.stale??0,"stale");if(n<=0)throw new Error(`ttl: ${e.ttl} is over at once`);const r=[
n<Infinity&&`ttl=${spanText(n)}`,n<Infinity&&s>0&&`stale=${spanText(Math.min(s,3650*864e5))}`,e.tags?.length&&`tags=${[
e.tags].flat().map(segment)}`];return{ttl:n,query:r.filter(e=>e).join("&")}}catch(e){c(`${t} caches nothing: ${describe(
e).message}`);return undefined}}function textOf(e){try{return encode(e,true,c).text}catch(e){c(
`cannot cache this value: ${describe(e).message}`);return undefined}}const y=(e,t)=>u("DELETE",`/v1/cache/${segment(e
)}/refresh`,{headers:{[leaseField]:t},insist:true});async function store(e,t,{query:n},s){const r=await u("PUT",
`/v1/cache/${segment(e)}?${n}`,{body:t,patience:storeTime,headers:{[leaseField]:s}});if(!r)await y(e,s)}
async function loadAndStore(e,t,n,s){const r=m;let a;try{const o=await t();if(returnedError(o))return()=>o;a=textOf(o);
if(a===undefined)return()=>o}finally{if(s&&a===undefined)await i(y(e,s))}if(m===r)remember(e,a,n.ttl);if(s)await i(
store(e,a,n,s));return()=>decode(a)}async function replace(e,t,n,s){try{const r=(await loadAndStore(e,t,n,s))();
const a=returnedError(r);if(a)throw a;if(r!==undefined)return}catch(a){if(!isNotFound(a))throw a}forget(e);await u(
"DELETE",`/v1/cache/${segment(e)}`,{patience:1e3})}async function refresh(e,t,n,s){const r=a.beginLoad(e);try{
await replace(e,t,n,s);r.succeed()}catch(e){r.fail(e);throw e}}async function loadInForeground(e,t){const n=a.beginLoad(
e);const s=await t();if(!returnedError(s))n.succeed();return s}async function findOrLoad(n,e,t){let s=false;
function onGivenUp(e){s=true;d(e.then(async e=>{const t=e?.headers.get(leaseField);if(t)await y(n,t)}))}
const r=`/v1/cache/${segment(n)}?refresh=${spanText(loadTime)}`;const a={[leaseField
]:`${performance.timeOrigin}-${performance.now()}-${++loadCount}`};let o=await w(n)??await u("GET",r,{headers:a,
onGivenUp:onGivenUp});if(o?.status===404&&!o.headers.has(leaseField)&&!s){o=await u("GET",`${r}&wait=${spanText(loadTime
)}`,{headers:a,wait:loadTime,onGivenUp:onGivenUp})}const i=o?.headers.get(leaseField);if(o?.status===200){const{text:c
}=o;rememberAnswer(n,o);if(i)d(refresh(n,e,t,i));return()=>decode(c)}const c=o?undefined:recall(n);if(c!==undefined
)return()=>decode(c);return loadAndStore(n,()=>loadInForeground(n,e),t,i)}function share(e,t,n=false){const s=p.get(e);
const r=(s?.until??0)-clock();if(s&&r>0&&!isBuilding()){const o=s.found.catch(e=>isSignal(e)?t():Promise.reject(e));
return n?o:within(r+10,o,()=>share(e,t,true))}const a=t().finally(()=>{if(p.get(e)?.found===a)p.delete(e)});p.set(e,{
found:a,until:clock()+loadTime});d(a.catch(()=>undefined));return a}function hasChanged(e){m++;for(
const t of e===undefined?[...r.keys()]:[e])forget(t);if(e===undefined)p.clear();else p.delete(e)}async function remove(e
,t){const n=await f.remove(e);hasChanged(t);return n||!o()}return{async cacheWithRefresh(e,t,n={}){const s=readOptions(
"cacheWithRefresh",n);return s?(await share(e,()=>findOrLoad(e,t,s)))():t()},async get(e){const t=await w(e)??await u(
"GET",`/v1/cache/${segment(e)}`);if(t?.status===200)rememberAnswer(e,t);else if(t)forget(e);
const n=t?.status===200?t.text:recall(e);return n===undefined?null:decode(n)},async set(e,t,n={}){const s=readOptions(
"set",n);const r=textOf(t);if(!s||r===undefined)return false;const a=await f.put(`/v1/cache/${segment(e)}`,s.query,r);
hasChanged(e);remember(e,r,s.ttl);return a||!o()},del:e=>remove(`/v1/cache/${segment(e)}`,e),async invalidate(e){l(
"invalidate",e,"tag prefix");const t=e.prefix===undefined?[]:[`prefix=${segment(e.prefix)}`];const n=e.tag===undefined?[
t]:[...new Set([e.tag].flat())].map(e=>[`tag=${segment(e)}`,...t]);const s=await Promise.all(n.map(e=>remove(
`/v1/cache?${e.join("&")}`)));return s.every(e=>e)}}}const restartTime=2e3;const typedTag="tribe:typed";
const payloadOf=({payload:e,tags:t})=>t?.includes(typedTag)?decode(JSON.stringify(e)):e;const resultMax=65536;
const nameBytesMax=512;const stepsMax=1e3;const waitEventsMax=16;const spawnJobsMax=1e3;
const isJobName=e=>typeof e==="string"&&/^[^\x00-\x1f\x7f-\x9f\ud800-\udfff]+$/u.test(e)&&(new TextEncoder).encode(e
).length<=nameBytesMax;const areEventsOf=(e,t)=>Array.isArray(t)&&t.every(isJobName
)&&t.length>=1&&t.length<=waitEventsMax&&new Set([e,...t]).size===t.length+1;function stepResultOf(e,t){const{text:n
}=encode(e,true,t);return n===undefined?undefined:JSON.parse(n)}const isPassing=e=>e instanceof TribeError&&(
e.status>=500||e.status===429||["unreachable","idempotency_key_in_flight"].includes(e.code));const isUnknownMember=(e,t
)=>e?.status===422&&e.message.includes(` /${t} unknown member`);function uniqueOf(e){if(typeof e!=="object"||!e)return{
key:e,until:"finished"};const{until:t="finished",...n}=e;if(t==="finished"||t==="started")return{...n,until:t};return{
...n,until:"window",window:spanText(inMilliseconds(t,"unique.until"))}}function debounceOf(e){return{...e,for:spanText(
inMilliseconds(e.for,"debounce.for")),...e.max!=null&&{max:spanText(inMilliseconds(e.max,"debounce.max"))}}}
function jobOf(e,t,n,s){const{delay:r,unique:a,debounce:o,...i}=n;if(i.runAt instanceof Date&&Number.isNaN(+i.runAt)
)throw optionError("runAt is an invalid Date");const{text:c,hasTypes:u}=encode(t,false,s);const d=u||o!=null;
warnOfLosses([i.onComplete,i.onDead],s);return{type:e,payload:t,...i,...d&&{payload:JSON.parse(c??"null"),tags:[
...i.tags??[],typedTag]},...r!==undefined&&{delay:spanText(Math.max(inMilliseconds(r,"delay"),0))},...a!==undefined&&{
unique:uniqueOf(a)},...o!=null&&{debounce:debounceOf(o)}}}const idempotencyHeader=e=>({"Idempotency-Key":e?String(e
).replace(/[^ -~]+/g,segment):newKey()});function jobRequestsOver({ask:o,onReset:e}){const i=new Set;e(()=>i.clear());
async function insist(e,t,n,s={}){const r=t&&{body:JSON.stringify(t)};for(let t=100;;t=Math.min(t*2,2e3)){try{
const a=await o(s.method??(r?"POST":"GET"),e,{patience:5e3,...s,...r,insist:true});if(a.status>=300)throw problemOf(a);
return JSON.parse(a.text||"{}")}catch(e){if(!isPassing(e)||s.isLasting?.(e)||clock()+t>n||s.signal?.aborted)throw e}
await sleep(t*(.5+Math.random()/2))}}async function askQueue(t,e,n,s){try{const r=await insist(e,n,clock()+(i.has(t
)?0:restartTime),s);i.delete(t);return r}catch(e){const a=e instanceof TribeError&&e.code==="upgrade_pending";if(
isPassing(e)&&!a)i.add(t);throw e}}return{insist:insist,askQueue:askQueue}}function jobsOver({warn:l,checkOptions:a,
standIn:f},{insist:h,askQueue:u}){const r=(e,t,n)=>h(e,t,clock()+restartTime,n).catch(e=>{if(e instanceof TribeError&&[
404,409].includes(e.status))return null;throw e});const o=(e,t,n,s=0)=>r(`/v1/jobs/${segment(e)}${t}`,n,{wait:s});
const p=(e,t="default")=>`/v1/queues/${segment(t)}/schedules/${segment(e)}`;async function notify(e,t){return(await o(e,
"/notify",t))?.state==="notified"}async function notifyTagged({tag:t,queue:n},s){const r=[];let a=false;for(
let e="";e!=null;){const o=`tag=${segment(t)}${n?`&queue=${segment(n)}`:""}${e&&`&cursor=${segment(e)}`}`;
const i=await h(`/v1/jobs?${o}`,undefined,clock()+restartTime);await Promise.all(i.items.map(async({id:e,state:t})=>{
const n=await notify(e,s);r.push({isFinished:["completed","dead","cancelled"].includes(t),isNotified:n})}));
a||=i.missing?.length>0;e=i.next}if(a)throw new TribeError(`Some queues could not be searched for the tag '${t}'`,503,
"no_quorum");const e=r.filter(e=>!e.isFinished);return(e.length?e:r).some(e=>e.isNotified)}return{async enqueue(e,t,{
idempotencyKey:n,...s}={}){const r=`/v1/jobs${n?"":"?keyFor=10m"}`;const a=idempotencyHeader(n);const o=jobOf(e,t,s,l);
const{id:i,duplicate:c}=await u(s.queue??"default",r,o,{headers:a}).catch(e=>{if(!isUnknownMember(e,"debounce"))throw e;
throw new TribeError("debounce needs Tribe 0.8.0 on all nodes",503,"upgrade_pending")});return{id:i,duplicate:c===true}
},async schedule(e,t,n,s,r={}){const{queue:a,timeZone:o,misfire:i,...c}=r;const u={cron:t,timeZone:o,misfire:i,
job:jobOf(n,s,c,l)};const{next:d}=await h(p(e,a),u,clock()+restartTime,{method:"PUT"});return f()?{get next(){
throw notImitated("the ticks of a schedule")}}:{next:d}},unschedule:async(e,t={})=>await r(p(e,t.queue),undefined,{
method:"DELETE"})!==null,async getJob(e,t={}){const n=Math.max(inMilliseconds(t.wait??0,"wait"),0);const s=e?await o(e,
n?`?wait=${spanText(n)}`:"",undefined,n):null;return s&&{...s,payload:payloadOf(s)}},cancelJob:async e=>await o(e,
"/cancel",{})!==null,async retryJob(e,t){if(typeof t!=="number")a("retryJob",t??{},"safe");const n=e?await o(e,""):null;
if(!n||n.state==="leased")return false;if(n.state==="ready"||n.state==="held")return true;const s={if:{state:n.state,
at:n.runAt??n.finishedAt}};const r=`/v1/jobs/${segment(e)}/retry${t?.safe?"?safe=true":""}`;return h(r,s,clock(
)+restartTime).then(()=>true,e=>{if(!(e instanceof TribeError&&[404,409].includes(e.status)))throw e;
return e.status===409&&e.code!=="job_spared"})},async notifyJob(e,t,n){const s={name:t,result:stepResultOf(n,l)};if(
typeof e==="string")return e!==""&&notify(e,s);if(!isJobName(e?.tag))throw optionError(
"notifyJob needs a job's id, or { tag }");a("notifyJob",e,"tag queue");return notifyTagged(e,s)}}}const newKey=(
)=>`${Date.now().toString(36)}-${randomName()}`;const bytesOf=e=>Uint8Array.from(atob(e),e=>e.charCodeAt(0));
function sha256(e,t){const n=e.length+t.length;const s=new Uint8Array(Math.ceil((n+9)/64)*64);s.set(e);s.set(t,e.length)
s[n]=128;const d=new DataView(s.buffer);d.setUint32(s.length-8,n/2**29);d.setUint32(s.length-4,n*8);const r=[];for(
let t=2;r.length<64;t++)if(r.every(e=>t%e))r.push(t);const l=Int32Array.from(r,e=>Math.cbrt(e)%1*2**32);
const f=Int32Array.from(r.slice(0,8),e=>Math.sqrt(e)%1*2**32);const h=(e,t)=>e>>>t|e<<32-t;const p=new Int32Array(64);
for(let u=0;u<s.length;u+=64){for(let e=0;e<16;e++)p[e]=d.getInt32(u+4*e);for(let e=16;e<64;e++){const m=p[e-15],w=p[e-2
];p[e]=p[e-16]+(h(m,7)^h(m,18)^m>>>3)+p[e-7]+(h(w,17)^h(w,19)^w>>>10)}let[t=0,n=0,s=0,r=0,a=0,o=0,i=0,c=0]=Array.from(f)
for(let e=0;e<64;e++){const y=c+(h(a,6)^h(a,11)^h(a,25))+(a&o^~a&i)+l[e]+p[e];const g=(h(t,2)^h(t,13)^h(t,22))+(
t&n^t&s^n&s);c=i;i=o;o=a;a=r+y|0;r=s;s=n;n=t;t=y+g|0}f.set([t,n,s,r,a,o,i,c].map((e,t)=>e+f[t]))}return new Uint8Array(
32).map((e,t)=>f[t>>2]>>>24-t%4*8)}function hmacOf(e,t){const n=new Uint8Array(64);n.set(e.length>64?sha256(e.subarray(0
,64),e.subarray(64)):e);return sha256(n.map(e=>e^92),sha256(n.map(e=>e^54),t))}function isHMAC(s,e,t){const n=hmacOf(e,t
);return e.length>0&&!n.reduce((e,t,n)=>e|t^s[n],0)}async function isSigned(t,e,n){const[s,r,a]=["id","timestamp",
"signature"].map(e=>t.get(`webhook-${e}`)??"");if(!(Math.abs(Date.now()/1e3-+r)<300))return false;const o=(
new TextEncoder).encode(`${s}.${r}.${e}`);const i=globals.crypto?.subtle;for(const[,c]of n.matchAll(/whsec_([\w+/=]+)/g)
){const u=bytesOf(c);const d=await i?.importKey("raw",u,{name:"HMAC",hash:"SHA-256"},false,["verify"]);for(const[,l
]of a.matchAll(/v1,([a-z\d+/]{43}=)/gi)){const f=bytesOf(l);if(d?await i.verify("HMAC",d,f,o):isHMAC(f,u,o))return true}
}return false}const reactionTicks=200;class StepOrder{lastSave=Promise.resolve();turns=[];replayEnd;afterOtherSaves(e){
const t=this.lastSave.then(e,e);this.lastSave=t;return t}turnOf(n=Infinity){return new Promise(e=>{
const t=this.turns.findIndex(e=>e.place>n);this.turns.splice(t<0?this.turns.length:t,0,{place:n,resolve:e});if(
this.turns.length===1)void this.handOut()})}afterReplay(){this.replayEnd??=this.turnOf(stepsMax).then(()=>{
this.replayEnd=undefined});return this.replayEnd}async handOut(){while(this.turns.length){for(
let e=0;e<reactionTicks;e++)await undefined;this.turns.shift().resolve()}}}const runTimeMax=2e4;class RunEnd{
hasSaved=false;limits;runTime;startedAt=clock();working=new Set;enclosing=new Set;pause;noteIdle=()=>undefined;
constructor(e){this.limits=e;this.runTime=Math.min(e.timeout/3,runTimeMax)}get workingLabels(){return[...this.working]}
get isReached(){return!this.working.size&&(this.isLate||this.hasSaved&&this.limits.endsAfterEachStep)}maybePause(){if(
!this.isLate||!this.working.size||this.enclosing.size)return undefined;this.pause??=this.waitForWorking();
return this.pause}async track(e,t){this.working.add(e);try{return await t()}finally{this.working.delete(e);
this.enclosing.delete(e);if(!this.working.size)this.noteIdle()}}get isLate(){return this.hasSaved&&(clock(
)-this.startedAt>=this.runTime||this.limits.isWorkerEnding())}async waitForWorking(){const e=new Promise(e=>{
this.noteIdle=e});await within(this.runTime,e,()=>{this.enclosing=new Set(this.working)});this.pause=undefined}}
const tryAttemptsDefault=3;const failureMark="$tribe.failure";const graceTime=2e4;const stopped=Symbol("stopped");
const stepLabel=(e,t)=>`${e?"wait":"step"} '${t}'`;const resultOf=({result:e})=>e===undefined?undefined:decode(
JSON.stringify(e));function deadlineOf(e){const t=e instanceof Date?+e:timeOf(e);if(!Number.isNaN(t))return{
runAt:new Date(t).toISOString()};return{delay:spanText(Math.max(inMilliseconds(e,"until"),0))}}function missingUpgrade(e
,t,{on:n,children:s}={}){const r=e?.code==="upgrade_pending";if(t==="children"&&(r||e?.code==="no_such_route")
)return"step.spawn needs Tribe 0.8.0";if(s&&(r||isUnknownMember(e,"children")))return"step.join needs Tribe 0.8.0";if(
n&&(r||isUnknownMember(e,"on")))return"step.waitForAny needs Tribe 0.5.0";return undefined}class Run{step={run:(t,n
)=>this.begin(false,t,e=>this.runStep(t,e,n)),try:(t,n,s)=>this.begin(false,t,e=>this.tryStep(t,e,n,s?.attempts)),
sleep:(t,n)=>this.begin(true,t,async e=>{await this.wait(t,e,n)}),waitFor:(t,n)=>this.begin(true,t,e=>this.waitFor(t,e,n
)),waitForAny:(t,n,s)=>this.begin(true,t,e=>this.waitForAny(t,e,s,n)),spawn:(t,n)=>this.begin(false,t,e=>this.spawn(t,e,
n)),join:(t,n)=>this.begin(true,t,e=>this.join(t,e,n))};settings;order=new StepOrder;end;stored;newCount=0;
usedLabels=new Set;open=new Map;sources=new Map;maySaveFailures=true;hasLostTrack=false;wasSignalRead=false;stop;
noteStall=()=>undefined;stalled=new Promise(e=>{this.noteStall=e});constructor(e){this.settings=e;this.end=new RunEnd(e)
}async follow(e){const t=(async()=>e())().catch(e=>{this.fail(e)});const n=await Promise.race([t,this.stalled]);while(
this.open.size){const s=Promise.allSettled(this.open.keys());if(!await Promise.race([s,this.stalled.then(()=>within(
graceTime,s,()=>undefined))]))break}return this.stop??={word:"complete",result:n}}readSignal(){this.wasSignalRead=true;
return this.settings.controller.signal}checkNotCutShort(){const{signal:e}=this.settings.controller;if(
this.wasSignalRead&&e.aborted)throw e.reason}timeOut(e){const[t,...n]=this.end.workingLabels;if(t)this.sources.set(e,
n.length?`${t} and ${n.length} more`:t);this.maySaveFailures=false;return this.fail(e)}describe(e){const t=describe(e);
const n=this.sources.get(e);return!n||t.message.includes(n)?t:{...t,message:`${t.message} (in the ${n})`}}fail(e){const{
stop:t}=this;if(t?.word==="wait"||t?.word==="fail"&&(isDiscard(t.error)||!isDiscard(e)))return t;return this.stop={
word:"fail",error:e}}begin(t,n,e){const s=(async()=>e(this.admit(t,n)))();this.open.set(s,t);const r=s.then(e=>{
this.open.delete(s);return e},e=>{this.open.delete(s);if(e!==stopped){if(isJobName(n)&&!this.sources.has(e)
)this.sources.set(e,stepLabel(t,n));this.fail(e);throw e}this.noteStall();return new Promise(()=>undefined)});r.catch((
)=>undefined);return r}admit(t,e){this.checkGoesOn();const n=stepLabel(t,e);if(!isJobName(e))this.discard(
`The ${shortened(n,80)} needs a name of 1 to 512 bytes without control characters`);if(this.usedLabels.has(n)
)this.discard(`The ${n} is used twice; give each its own name`);if([...this.open.values()].some(e=>t||e)){this.discard(
`The ${n} overlaps another; a wait cannot be beside or inside a step`)}this.usedLabels.add(n);return n}async runStep(e,t
,n){const{value:s,failure:r}=await this.settle(e,t,n);if(r)this.discard(
`The ${t} has a saved failure, which only step.try can return: ${r.message}`);return s}tryStep(e,t,n,
s=tryAttemptsDefault){if(!(s>=1&&Math.floor(s)===s)){this.discard(
`The ${t} needs a whole number of attempts, at least 1`)}return this.settle(e,t,n,s)}async settle(e,t,n,s){
const r=await this.once(t,()=>this.perform(e,t,n,s));return r?.[failureMark]?{failure:r[failureMark]}:{value:r}}spawn(t,
n,s){return this.once(n,()=>{if(!Array.isArray(s)||s.length>spawnJobsMax){this.discard(
`The ${n} needs a list of up to ${spawnJobsMax} jobs; spawn more in pages`)}const e=this.orDiscard(
`The ${n} has an invalid job`,()=>s.map(({type:e,payload:t,...n})=>jobOf(e,t,n,this.settings.warn)));return this.store(
"children",n,{name:t,jobs:e})})}async once(e,t){const n=await this.find(e);const s=n??await this.start(e,t);
await this.order.turnOf(n?.place);return resultOf(s)}async start(e,t){await this.order.afterReplay();
const n=this.end.maybePause();if(n)await n;this.checkGoesOn();if(!this.end.isReached)return this.end.track(e,t);
this.stop={word:"release"};throw stopped}async perform(e,t,n,s){const r=s?this.settings.beginTry(e):undefined;let a;try{
a=await n(`${this.settings.id}:${segment(e)}`);const o=returnedError(a);if(o)throw o}catch(o){if(s&&this.isFinalFailure(
o,s))return this.saveFailure(e,t,o,r);throw o}this.checkNotCutShort();r?.succeed();if(a?.[failureMark])this.discard(
`The result of the ${t} has the reserved member '${failureMark}'`);return this.save(e,t,a)}isFinalFailure(e,t){const{
attempt:n,maxAttempts:s,controller:r,waitsForBreakers:a}=this.settings;if(!this.maySaveFailures||r.signal.aborted
)return false;if(isSignal(e)||isNotImitated(e)||a&&isBreakerOpen(e))return false;return isDiscard(e)||(
this.end.hasSaved?1:n)>=Math.min(t,s)}async saveFailure(e,t,n,s){const{detail:r,...a}=describe(n);
const o=await this.save(e,t,{[failureMark]:a},()=>{if(!isDiscard(n)&&blameOf(n)!=="visitor")s.fail(n);
this.settings.onSavedFailure(n)});if(this.stop?.word==="fail"&&this.stop.error===n)this.stop={word:"release"};return o}
async save(e,t,n,s){const r=this.orDiscard(`The result of the ${t} cannot be encoded`,()=>stepResultOf(n,
this.settings.warn));if((new TextEncoder).encode(JSON.stringify(r)).length>resultMax){this.discard(
`The result of the ${t} has more than 64 KiB`)}return this.store("step",t,{name:e,result:r},s)}async store(e,t,n,s){
const r=await this.order.afterOtherSaves(()=>this.ask(e,t,n));this.end.hasSaved=true;s?.();if(this.hasLostTrack
)throw stopped;return r}async waitFor(e,t,n){const s=await this.wait(e,t,n);return s.state==="notified"?{data:resultOf(s
)}:null}async waitForAny(e,t,n,s){if(!areEventsOf(e,s)){this.discard(
`The ${t} needs 1 to ${waitEventsMax} events, whose names differ from each other and from its own`)}
const r=await this.wait(e,t,n,{on:s});if(r.state!=="notified")return null;if(!r.event)this.discard(
`The ${t} was notified under its own name; notify one of its events`);return{event:r.event,data:resultOf(r)}}async join(
e,t,n){const s=await this.wait(e,t,n,{children:true});if(s.state!=="notified")return null;if(!s.children)this.discard(
`The ${t} was notified, but only the job's children can end it`);return resultOf(s)}async wait(e,t,n,s){
const r=this.orDiscard(`The ${t} needs a valid Date or time span`,()=>deadlineOf(n));const a=await this.find(t);
this.checkGoesOn();if(a&&a.state!=="waiting")return a;const o=await this.ask("wait",t,{name:e,...s,...r});if(
o.state!=="waiting")return o;this.stop={word:"wait"};throw stopped}async find(e){if(!this.settings.token){
const n="Upgrade all nodes; in a unit test, use drain.";this.fail(new TribeError(
`This job came without a token, so it cannot save steps. ${n}`,0,"upgrade_pending"));throw stopped}
this.stored??=this.ask("steps",e).then(({steps:e})=>new Map(e.map((e,t)=>[stepLabel(e.state!=="done",e.name),{...e,
place:t}])));const t=await this.stored;if(t.has(e))return t.get(e);this.newCount++;if(t.size+this.newCount>stepsMax
)this.discard(`The ${e} cannot be kept; a job has up to ${stepsMax} steps`);return undefined}async ask(t,n,s){const{
id:e,token:r,lease:a,controller:o,insist:i,warn:c}=this.settings;const u=this.hasLostTrack?0:clock()+a;
const d=e=>missingUpgrade(e,t,s)!==undefined;try{return await i(`/v1/jobs/${segment(e)}/${t}`,s&&{token:r,...s},u,{
isLasting:d})}catch(e){if(d(e)){c(`${missingUpgrade(e,t,s)} on all nodes; until then its job tries again each minute`);
this.stop??={word:"release",report:{retryIn:"1m"}};throw stopped}const{status:l,code:f}=Object(e);if(s&&(
f==="conflict"||[400,413,422].includes(l))){this.discard(`The ${n} cannot be kept`,{cause:e})}this.hasLostTrack=true;if(
s)this.sources.set(e,n);this.fail(e);if([404,409].includes(l))o.abort(e);throw stopped}}checkGoesOn(){const{signal:e
}=this.settings.controller;if(e.aborted)this.fail(e.reason);if(this.stop)throw stopped}orDiscard(t,e){try{return e()
}catch(e){return this.discard(t,{cause:e})}}discard(e,t){const n=new Discard(e,t);this.maySaveFailures=false;this.fail(n
);throw n}}const planOf=(e,t)=>({...t,handler:e,lease:inMilliseconds(t.lease??"30s","lease"),timeout:inMilliseconds(
t.timeout??Infinity,"timeout")});
const workOptions="queue concurrency lease timeout isFailure keepResult waitsForBreakers onError";const pushLease=15e3;
const pauseMax=1e4;const blockedTimeMax=5e3;function holdWatch(a,r,o,i){let c;async function firstJob(t){for(
let e="";e!=null;){const n=new URLSearchParams({queue:a,...t,limit:"1",...e&&{cursor:e}});const s=await o(
`/v1/jobs?${n}`,undefined,0);if(s.items.length)return s.items[0];e=s.next}return undefined}async function hasOwnJob(e){
const t=e.rate||e.concurrency||e.breakerState==="half_open";for(const n of t?["held","ready"]:["held"]){if(e.counts?.[n
]&&await firstJob({type:r,state:n}))return true}return false}async function blockingJob({ordered:e,counts:t,
concurrency:n}){if(!e||t.leased||t.retrying>=n)return undefined;const s=await firstJob({state:"ready"});
return s?.type===r?undefined:s}return async function isHeldBack(){const e=c;c=undefined;const t=await o(
`/v1/queues/${segment(a)}`,undefined,0).catch(e=>{if(e.status!==404)throw e});if(
!t||t.paused||t.breakerState==="open"||!await hasOwnJob(t))return false;const n=await blockingJob(t);if(!n)return true;
c=e?.id===n.id?e:{id:n.id,since:clock()};const s=inMilliseconds(t.rate?.per??0,"rate");if(clock(
)-c.since<s+blockedTimeMax)return true;const r=`they wait for job ${n.id}, and no worker takes '${n.type}'`;i(
`jobs are left in the ordered queue '${a}': ${r}`,`blocked ${a} ${n.type}`);return false}}function workersOver(e,{
insist:O,askQueue:T},w){const{warn:v,checkOptions:a,standIn:x,inBackground:y}=e;const o=e=>v(
`the result of a job is not kept: ${describe(e).message}`);function kept(e){try{const t=plainJSON(e)??"null";if((
new TextEncoder).encode(t).length>resultMax)throw new Error("it has more than 64 KiB");warnOfLosses(e,v);return{
result:JSON.parse(t)}}catch(e){o(e);return{}}}async function attempt(t,n,e){const{token:s,payload:r,...a}=t;const{
lease:o,timeout:i,waitsForBreakers:c=false,isWorkerEnding:u=()=>false}=n;function callOnError(e){const{onError:t}=n;if(t
)y((async()=>t(e,{...a}))())}const d=new Run({id:t.id,attempt:t.attempt,maxAttempts:t.maxAttempts,token:s,lease:o,
timeout:i,waitsForBreakers:c,isWorkerEnding:u,endsAfterEachStep:x()?.replay??false,controller:e,insist:O,warn:v,
beginTry:e=>w.beginStep(t.type,e),onSavedFailure:callOnError});const l=()=>n.handler(payloadOf(t),{...a,get signal(){
return d.readSignal()},set signal(e){Object.defineProperty(this,"signal",{value:e,writable:true})},step:d.step});try{
const f=await limited(i,e,()=>d.follow(l)).catch(e=>d.timeOut(e));if(f.word==="fail")throw f.error;if(
f.word!=="complete")return f;const h=returnedError(f.result,n.isFailure);if(h)throw h;d.checkNotCutShort();return{
word:"complete",report:n.keepResult?kept(f.result):{}}}catch(h){if(isSignal(h)){v(
`the handler of '${t.type}' ended with a signal of Next.js, so its job stays in the queue`);return{word:"release",
report:{retryIn:"1m"},error:h}}const{name:p,...m}=d.describe(h);if(isBreakerOpen(h)&&c){return{word:"release",report:{
retryIn:"5s"}}}callOnError(h);return{word:"fail",report:{error:{class:p,...m},...isDiscard(h)&&{retry:false}},error:h}}}
async function perform(e,t){const{token:n}=e;const{lease:s}=t;const r=`/v1/jobs/${segment(e.id)}`;
const a=new AbortController;let o=clock();const i=setInterval(()=>{O(`${r}/extend`,{token:n,lease:spanText(s)},clock(
)+s/3).then(()=>{o=clock()},e=>{if([404,409].includes(e.status)||clock()>o+s)a.abort()})},s/3);const c=await attempt(e,t
,a).finally(()=>clearInterval(i));return{...c,isNoted:await tell(e,c,s)}}async function tell(t,{word:n,report:s={}},r){
if(n==="wait")return true;try{await O(`/v1/jobs/${segment(t.id)}/${n}`,{token:t.token,...s},clock()+r);return true
}catch(e){if(!("result"in s)||![400,413,422].includes(Object(e).status))return false;o(e);return tell(t,{word:n},r)}}
async function work(t,e,n,s){const{queue:r="default",concurrency:a=1,max:o=Infinity}=n;const i=s?Infinity:clock(
)+inMilliseconds(n.time??"50s","time");const c={...planOf(e,n),isWorkerEnding:()=>s?.aborted||clock()>=i};const{lease:u
}=c;const d=`${variable("HOSTNAME")||"client"}-${randomName().slice(-6)}`;const l={done:0,failed:0};const f=new Set;
const h=holdWatch(r,t,O,v);let[p,m,w]=[0,0,false];let y;function start(e){const s=perform(e,c).then(({word:e,error:t,
isNoted:n})=>{f.delete(s);if(e==="release"||e==="wait")y??=t;else l[n&&e==="complete"?"done":"failed"]++;if(isRateLimit(
t)&&!x())m=clock()+Math.min(retryAfterOf(t)??1e3,pauseMax)});f.add(s);p++}while(p<o&&Math.max(clock(),m)<i&&!s?.aborted
){if(m>clock())await sleep(m-clock());const g=f.size>0;const b=s?2e4:w?Math.max(0,Math.min(1e3,Math.ceil(i-clock()))):0;
let e=[];try{({jobs:e}=await T(r,`/v1/queues/${segment(r)}/lease`,{worker:d,types:[t],max:Math.min(a-f.size,o-p,1e3),
lease:spanText(u),wait:spanText(b)},{wait:b,signal:s}));w=!e.length&&!s&&await h()}catch(e){if(!s&&!p||isNotImitated(e)
)throw e;if(isSignal(e))y=e;if(!s||s.aborted)break;if(!isPassing(e))v(`the worker for '${t}' gets no jobs: ${describe(e
).message}`);await sleep(1e3)}e.forEach(start);const k=!e.length&&!s&&!w;if(k&&!g)break;if(f.size&&(k||f.size>=a)
)await Promise.race(f)}await Promise.all(f);if(y&&!s)throw y;return l}const t=(e,t,n)=>perform(e,planOf(t,n));return{
runLeased:t,processQueue(e,t,n={}){a("processQueue",n,`${workOptions} max time`);return work(e,t,n)},receive:(m,w={}
)=>async e=>{const t=await e.text();const n=[w.key??variable("TRIBE_SIGNING_KEY",true),x()?.signingKey].filter(e=>e
).join(" ");if(!n)v("receive refuses all jobs: set TRIBE_SIGNING_KEY");if(!n||!await isSigned(e.headers,t,n)
)return new Response("Wrong signature",{status:401});const s=JSON.parse(t);if(s.type==="tribe.test")return new Response(
"{}");if(!Object.keys(m).includes(s.type))return new Response(`No handler for '${s.type}'`,{status:501});const r={...w,
handler:m[s.type],lease:pushLease};const a=inMilliseconds(w.timeout??Infinity,"timeout");const o=new AbortController;
const i=()=>o.abort(e.signal.reason);if(e.signal?.aborted)i();e.signal?.addEventListener("abort",i);
const c=await attempt(s,{...r,timeout:a},o);const{word:u,report:d,error:l}=c;e.signal?.removeEventListener("abort",i);
if(isSignal(l))throw l;if(u==="wait"||u==="release"){if(await tell(s,c,pushLease))return new Response("{}",{status:202})
return new Response("The job has steps left, and could not be released",{status:500})}const{result:f,retry:h}=Object(d);
const p=retryAfterOf(l);return new Response(JSON.stringify(u==="complete"?f:d),{
status:u==="complete"?200:h===false?410:500,headers:p?{"Retry-After":`${Math.ceil(p/1e3)}`}:{}})},worker(t,e,n={}){a(
"worker",n,workOptions);const s=new AbortController;x()?.workers.push(s);const r=work(t,e,n,s.signal).catch(e=>v(
`the worker for '${t}' cannot start: ${describe(e).message}`));return{async stop(){s.abort();await r}}}}}
const channelBytesMax=128;function checkChannel(e){if(isJobName(e)&&utf8Of(e
).length<=channelBytesMax&&!/\*|^\.\.?$/.test(e))return;throw optionError(`'${shortened(e,200
)}' cannot name a channel: a name has 1 to ${channelBytesMax} bytes, `+`has no * or control character, and is not '.' or '..'`
)}function channelPath(e){checkChannel(e);return`/v1/channels/${segment(e)}`}const shuffled=e=>e.map(e=>({url:e,
rank:Math.random()})).sort((e,t)=>e.rank-t.rank).map(({url:e})=>e);function channelsOver(e){const{warn:r,checkOptions:a,
browserUrls:o}=e;const{askQueue:n}=jobRequestsOver(e);const i=(e,t={})=>n("channels",e,undefined,{...t,method:"POST",
skipsOlderNodes:true});return{async publish(e,t,n={}){a("publish",n,"idempotencyKey");warnOfLosses(t,r);const{id:s
}=await i(`${channelPath(e)}/events`,{body:plainJSON(t)??"null",headers:idempotencyHeader(n.idempotencyKey)});return{
id:s}},async grant(e,t={}){a("grant",t,"ttl");if(!Array.isArray(e))throw optionError("grant takes a list of channels");
e.forEach(checkChannel);const n=t.ttl===undefined?undefined:spanText(inMilliseconds(t.ttl,"ttl"));const{grant:s,
expiresAt:r}=await i("/v1/grants",{body:JSON.stringify({channels:e,ttl:n})});return{grant:s,expiresAt:r,urls:shuffled(o(
))}},async revokeGrants(e){const{id:t}=await i(`${channelPath(e)}/revoke`);return{id:t}}}}const verdictTime=5e3;
const doubtTime=200;const ownRule={calls:20,window:3e4,inARow:5,openFor:5e3};const refusalsInterval=1e3;
function ownBreaker(r=clock){let a=[];let o={since:0,count:0};let i=0;return{acquire(){if(r()<i)return{allow:false};if(i
)i=r()+ownRule.openFor;return{allow:true,isProbe:i>0}},note(e){const t=r();if(!e&&i){i=0;a=[]}o={
since:o.count?o.since:t,count:e?o.count+1:0};a=[...a,{at:t,failed:e}].slice(-ownRule.calls).filter(
e=>t-e.at<ownRule.window);const n=a.length===ownRule.calls&&a.filter(e=>e.failed).length*2>=a.length;
const s=o.count>=ownRule.inARow&&t-o.since>ownRule.window;if(n||s)i=t+ownRule.openFor}}}function ownProbes(){
const n=new Set;let s=false;return{letCallsPass:()=>s&&[...n].some(e=>clock()<e.until),begin(e){const t={until:clock()+e
};n.add(t);return e=>{n.delete(t);s||=e}},reset(){n.clear();s=false}}}function refusalCounter(t,{tryToAsk:n,batched:e,
onReset:s}){let r=0;let a=0;s(()=>{r=0});const o=e(refusalsInterval,async()=>{if(!r)return;const e={
"X-Tribe-Refused":`${r}`};r=0;await n("POST",`${t}/report`,{body:'{"reports":[]}',headers:e})});return()=>{r++;if(
r>1&&clock()<a+refusalsInterval)return;a=clock();o({})}}function makeBreaker(m,r,f,h){const{tryToAsk:a,batched:e,
checkOptions:w,inBackground:t,warn:n,warnOfError:y}=r;const o=`/v1/breakers/${segment(m)}`;let p=ownBreaker();
const g=ownProbes();const s=refusalCounter(o,r);let i={state:"",heardAt:0,deniedUntil:0};let b;let k=0;r.onReset(()=>{
p=ownBreaker();g.reset();i={state:"",heardAt:0,deniedUntil:0};b=undefined;k=0});function hear(e){if(
e?.status!==200||!e.headers.get("Content-Type")?.includes("json"))return undefined;const t=JSON.parse(e.text);const{
state:n,retryAfter:s="5s"}=t;const r=clock();const a=n==="open"||n==="forced_open"||t.allow===false;i={state:n,
heardAt:r,deniedUntil:a?r+inMilliseconds(s,"retryAfter"):0};b=t.slowAfter&&inMilliseconds(t.slowAfter,"slowAfter");if(
n==="closed")g.reset();return{...t,isProbe:n==="half_open"}}const O=e(200,async e=>{hear(await a("POST",`${o}/report`,{
body:`{"reports":${e}}`}))});const c=e=>t(e.then(async e=>{const{state:t,token:n}=JSON.parse(e?.status===200?e.text:"{}"
);if(t!=="half_open"||!n)return;const s=JSON.stringify({reports:[{token:n,outcome:"ignored",duration:spanText(0)}]});
await a("POST",`${o}/report`,{body:s,insist:true})}));function decideLocally(e){if(!e.allow)s();return e}
async function askDuringBuild(){const e=hear(await a("POST",`${o}/report`,{body:'{"reports":[]}'}));return e?{
allow:!i.deniedUntil}:p.acquire()}async function askPermission(){if(isBuilding())return askDuringBuild();const e=clock()
const t=r.standIn()?Infinity:e-i.heardAt;const n=t<verdictTime&&e<i.deniedUntil;if(g.letCallsPass()&&(
!n||i.state==="half_open"))return{allow:true};if(n)return decideLocally({allow:false});const s=t<(
i.heardAt<k+1e3?doubtTime:verdictTime);if(s&&["closed","disabled","observe"].includes(i.state))return{allow:true};
return hear(await a("POST",`${o}/acquire`,{onGivenUp:c}))??decideLocally(p.acquire())}function watch({token:r,isProbe:i}
){const c=performance.now();const u=i?g.begin(b||ownRule.openFor):undefined;let d=false;function report(e,t){if(
e==="failure"||e==="running")k=clock();const n=spanText(Math.min(performance.now()-c,864e5));const s=r?{token:r}:{
local:true};O({outcome:e,duration:n,...t,...s,...d&&{wasRunning:d}})}function reportSlow(){report("running");d=true}
const l=b?after(b,reportSlow):undefined;return(e,t,n=false)=>{stopTimer(l);const s=isBreakerOpen(e?.error);u?.(s);if(
s||isSignal(e?.error)){if(i||d)report("ignored");return}f.operation(m,!e&&!n,performance.now()-c);if(t
)h.maybeReportError(m,t);if(!e){p.note(false);return report("success")}const{outcome:r,status:a}=outcomeOf(e);if(
r==="failure"||a)p.note(!(e.isMistake??isCallerError(e.error)));const o=retryAfterOf(e.error);report(r,{class:describe(
e.error).name,status:a,retryAfter:o&&spanText(o)})}}function classify(e,t){try{return t?.isCallerError?.(e)}catch(e){n(
`isCallerError threw: ${describe(e).message}`,"isCallerError");return undefined}}const T=(e,t)=>t&&blameOf(e
)==="application"||statusOf(e)===401;function warnOfReturned(e){if(!["service","application"].includes(blameOf(e))
)return;const t=`a call through the breaker '${m}' returned a failure`;n(
`${t} (${e.name}: ${e.message}); a job completes unless the caller checks, returns or throws it`,t)}async function call(
e,t,n){w("a breaker",n??{},"timeout throwCallerErrors throwIfTried isCallerError isFailure");const s=inMilliseconds(
n?.timeout??Infinity,"timeout");const r=await askPermission();if(!r.allow){if(t!==undefined)return t;
throw new TribeError(`The circuit breaker '${m}' is open`,503,"breaker_open")}const a=watch(r);try{
const o=new AbortController;const i=await limited(s,o,()=>n?e(o.signal):e());const c=returnedError(i,n?.isFailure);
const u=c??deniedResponse(i);const d=T(u,c!==undefined)&&!classify(u,n);const l=c&&{error:c,...n?.isFailure&&{
isMistake:false}};a(l,d?u:undefined,u!==undefined);if(c&&t===undefined&&!n?.isFailure)warnOfReturned(c);return i}catch(c
){const f=classify(c,n);const h=t===undefined||isSignal(c)||n?.throwIfTried||n?.throwCallerErrors&&(f??isCallerError(c))
const p=T(c,!h)||!h&&isSchemaMismatch(c);a({error:c,isMistake:f},p&&!f?c:undefined);if(h)throw c;y(
`the breaker '${m}' gave its fallback`,c);return t}}return{call:call}}function breakersOver(n,s,r){const a=new Map;
function breaker(e){const t=a.get(e)??makeBreaker(e,n,s,r);a.set(e,t);return t}return{breaker:breaker,
safeStripeCall:breaker("stripe").call,safeEmailCall:breaker("email").call,safeDatabaseCall:breaker("database").call}}
const bodyReaders=["json","formData","parseBody","text","arrayBuffer","blob","bytes"];const bodyErrors=new WeakSet;
const isBrokenBody=e=>bodyErrors.has(Object(e));function watchBody(e){if(!["POST","PUT","PATCH","DELETE"].includes(
e?.method))return;for(const t of bodyReaders)watchReader(e,t);watchClones(e)}function watchReader(r,e){const a=r[e];if(
typeof a!=="function")return;Reflect.set(r,e,async(...e)=>{const t=r.raw??r;const n=t.bodyUsed===false;try{
return await a.apply(r,e)}catch(e){const s=!t.bodyUsed&&t.body?.locked;if(n&&!s||e?.name==="SyntaxError")bodyErrors.add(
Object(e));throw e}})}function watchClones(e){const t=Object.getPrototypeOf(e)?.clone;if(
typeof t!=="function"||Object.getOwnPropertyDescriptor(e,"clone"))return;Reflect.set(e,"clone",function(){
const e=t.call(this);watchBody(e);return e})}const labelsMax=10;const labelName=/^(?!__|metric$)[a-zA-Z_]\w{0,63}$/;
const figureMax=1e15;const hangTime=5e3;const abandonedStatus=e=>e>=hangTime?504:499;function finalStatus(e,t,n,s){
const r=t.headersSent===false;if(e.complete===false&&(r||e.aborted))return 499;if(n&&!t.headersSent)return 500;if(r
)return abandonedStatus(s);return t.statusCode}const outgoingOf=e=>[e,e?.raw].find(
e=>typeof e?.statusCode==="number"&&typeof e.once==="function");const honoContextOf=e=>e?.req?.raw?e:undefined;
const isThrownAnswer=e=>(statusOf(e)??500)<500&&!e.headers&&!e.response;
const returnedStatus=e=>typeof e?.status==="number"&&e.status>=100?e.status:200;function thrownStatus(e,t){const[,n,s
]=/^NEXT_(REDIRECT|NOT_FOUND|HTTP)[^]*?(?:;(\d{3});?)?$/.exec(e?.digest)??[];if(n)return Number(s??(
n==="REDIRECT"?307:404));if(isSignal(e))return undefined;if(hasVisitorLeft(e))return abandonedStatus(t);if(isBrokenBody(
e))return 400;return typeof e?.getResponse==="function"?statusOf(e)??500:500}function metricsOver({tryToAsk:t,batched:e,
inBackground:d,warn:c}){const u=e(1e3,e=>t("POST","/v1/metrics/events",{body:`{"events":${e}}`,patience:1e3}));
const l=e=>shortened(e,80)||"unknown";const s=e=>Math.min(Math.max(Number(e),0),864e5)/1e3||0;
const r=e=>e>=100&&e<600?Math.floor(Number(e)):500;function reportOwn(e,t,n,s){const r=`the ${e} '${l(t)}'`;if(!(
Math.abs(n)<=figureMax)||e==="counter"&&n<0){return c(`${r} ignores the value ${n}`,`${r} value`)}
const a=Object.entries(s??{}).filter(([,e])=>e!==undefined);const o=a.filter(([e])=>labelName.test(e)).slice(0,labelsMax
);for(const[i]of a.filter(e=>!o.includes(e))){c(
`${r} ignores the label '${i}': it takes ${labelsMax} names of letters, digits and _, except 'metric'`)}u({kind:e,
name:l(t),value:n,labels:Object.fromEntries(o.map(([e,t])=>[e,l(t)]))})}const f={request:(e,t,n)=>u({kind:"request",
route:l(e),status:r(t),duration:s(n)}),query:e=>u({kind:"query",duration:s(e)}),user:e=>u({kind:"user",id:l(e)}),error(e
,t){if(isSignal(e))return;const{name:n,message:s}=describe(e,500);u({kind:"error",class:l(n),message:s,...t&&{route:l(t)
}})},operation:(e,t,n)=>u({kind:"operation",name:l(e),outcome:t?"success":"failure",duration:s(n)}),count:(e,t=1,n
)=>reportOwn("counter",e,Number(t),n),gauge:(e,t,n)=>reportOwn("gauge",e,Number(t),n),timing:(e,t,n)=>reportOwn("timing"
,e,s(t),n)};const o=new WeakMap;function reportOnce(e,t,n){if(!e.isErrorReported)f.error(t,n);e.isErrorReported=true}
function maybeReportPassed(e){if(e.passedError&&(e.status??0)>=500)reportOnce(e,e.passedError,e.route)}function watch(t,
n,e){const s=performance.now();const r={route:e,isErrorReported:false};o.set(n,r);const a=new Promise(e=>n.closed?e(
):n.once("close",e));d(a.then(()=>{const e=performance.now()-s;r.status=finalStatus(t,n,r.isErrorReported||Boolean(
r.passedError),e);maybeReportPassed(r);f.request(r.route,r.status,e)}));return r}const i=(n,s)=>(...e)=>{const[t]=e;if(
t&&t!=="route"&&t!=="router"&&!isSignal(t)){n.passedError=t;maybeReportPassed(n)}return s(...e)};function countAtClose(e
,t,n,s){const r=o.get(t)??watch(Object(e[0]?.raw??e[0]),t,n);r.route=n;function rethrow(e){if(isThrownAnswer(e
)&&!r.status)r.passedError=e;else if(!isSignal(e))reportOnce(r,e,n);throw e}try{const a=s(e.map((e,t
)=>t===2&&typeof e==="function"?i(r,e):e));return a instanceof Promise?a.catch(rethrow):a}catch(e){return rethrow(e)}}
async function countAtReturn([a,o],i,e){const c=performance.now();const u=honoContextOf(a);for(const t of u?[u.req,
u.req.raw]:[a])watchBody(t);function count(n,s){const r=performance.now()-c;const e=e=>{const t=i??routeOf(String(
Object(u?.req??a).url),Object(e));if(s&&n>=500&&!hasVisitorLeft(s.error))f.error(s.error,t);f.request(t,n,r)};
const t=i===undefined&&Object(o).params;d((async()=>e(t?.then?await within(100,t,()=>({})):t))())}try{const n=await e();
const s=u&&(!n||n===u)?u.res:n;count(isBrokenBody(u?.error)?400:returnedStatus(s),u?.error?{error:u.error}:undefined);
return n}catch(e){const r=thrownStatus(e,performance.now()-c);if(r)count(r,{error:e});throw e}}function withMetrics(a,o
){return function(...t){const e=(e=t)=>a.apply(this,e);const n=outgoingOf(t[1]);if(!n)return countAtReturn(t,o,e);const{
originalUrl:s,url:r}=Object(t[0]);return countAtClose(t,n,o??routeOf(String(s??r),{}),e)}}return{track:f,
withMetrics:withMetrics}}
const idLike=/^(\d+|[\da-f]{8}-[\da-f-]{27}|[\da-f]{24,}|(?=.*\d)([a-z\d]{20,}|[a-z]+_[a-z\d]{14,}))$/i;
function routeOf(e,t){const s=e.replace(/^\w+:\/\/[^/]+|[?#].*/g,"").split("/");let r=s.length;for(const[a,o
]of Object.entries(t).reverse()){const i=[o].flat().map(e=>unescaped(String(e)));let n=i.length?r-i.length:-1;while(
n>=0&&i.some((e,t)=>unescaped(s[n+t])!==e))n--;if(n<0)continue;s.splice(n,i.length,`:${a}${Array.isArray(o)?"*":""}`);
r=n}return s.map(e=>idLike.test(e)?":id":e).join("/")||"/"}function unescaped(e){try{return decodeURIComponent(e)}catch{
return e}}const adminRoutes={"/api/health":["GET","HEAD"],"/api/admin/metrics":["GET","HEAD"],
"/api/admin/circuit-breakers":["GET","HEAD","POST"]};const respond=(e,t)=>new Response(
typeof t==="string"?t:JSON.stringify(t),{status:e,headers:{"Content-Type":"application/json","Cache-Control":"no-store"}
});const adminOver=({ask:d,warn:l})=>u=>async e=>{const{pathname:t}=new URL(e.url);const n=Object.keys(adminRoutes
).find(e=>t.replace(/\/$/,"").endsWith(e));if(!n)return respond(404,{error:"Not found"});if(!adminRoutes[n].includes(
e.method))return respond(405,{error:"Method not allowed"});const s=await u(e)===true;if(!s&&n!=="/api/health"
)return respond(403,{error:"For administrators only"});const r=e.method==="POST";if(r&&!e.headers.get("Content-Type"
)?.startsWith("application/json")){return respond(415,{error:"Send Content-Type: application/json"})}try{
const a=await d(r?"POST":"GET",n,{patience:3e3,insist:true,...r&&{body:await e.text()}});if([401,403].includes(a.status)
)throw problemOf(a);if(s)return respond(a.status,a.text);const{status:o,score:i}=JSON.parse(a.text);return respond(
a.status,{status:i===undefined?"unknown":o,score:i})}catch(e){if(isSignal(e)||isNotImitated(e))throw e;const{message:c
}=describe(e);l(`${n} cannot be served: ${c}`,n);return respond(503,{status:"unknown",...s&&{error:c}})}};
const valueTagsMax=32;const tagBytesMax=256;const ttlMax=inMilliseconds("36500d","ttl");const imitatedValuesMax=1e5;
function spanIn({query:e},t,n){return e.has(t)?inMilliseconds(e.get(t),t):n}function checkKey(e){if(!e||utf8Of(e
).length>keyBytesMax){throw new Refusal(400,"invalid_key",`A key must be 1 to ${keyBytesMax} bytes long.`)}}
function checkTags(e){if(e.length>valueTagsMax||e.some(e=>!e||utf8Of(e).length>tagBytesMax)){throw new Refusal(422,
"invalid_parameter",`A value takes ${valueTagsMax} tags of 1 to ${tagBytesMax} bytes.`)}}function imitatedCache({now:o,
waitFor:n}){const i=new Map;const c=new Map;function fresh(e){const t=i.get(e);return t&&o()<t.freshUntil?t:undefined}
function leaseOf(e){const t=c.get(e);return t&&o()<t.until?t:undefined}const a=(e,t={})=>({...answerWith(e?200:404,{},t
),text:e?.text??""});function readOrLease(e,t){const n=i.get(e);if(fresh(e))return a(n);const s=n&&o(
)<n.keptUntil?n:undefined;if(leaseOf(e))return s&&a(s);const r=randomName();c.set(e,{token:r,until:o()+t,
invalidatedTags:new Set});return a(s,{[leaseField]:r})}function drop(e){i.delete(e);c.delete(e)}return{
async"GET /v1/cache/*"(e,t){checkKey(t);if(!e.query.has("refresh"))return a(fresh(t));return await n(()=>readOrLease(t,
spanIn(e,"refresh",0)),spanIn(e,"wait",0))??a(undefined)},"POST /v1/cache/batch":({body:e})=>answerWith(200,{
results:JSON.parse(e).operations.map(({key:e})=>{const t=fresh(e);if(!t)return{status:404};
const n=t.freshUntil<Infinity?spanText(t.freshUntil-o()):null;return{status:200,value:base64Of(utf8Of(t.text)),ttl:n}})}
),"PUT /v1/cache/*"(e,t){checkKey(t);const n=e.query.getAll("tags");checkTags(n);if(spanIn(e,"ttl",0)>ttlMax
)throw new Refusal(422,"invalid_parameter","ttl may be up to 36,500 days.");const[s,r]=[e.headers[leaseField],leaseOf(t)
];if(s&&s!==r?.token)throw new Refusal(409,"refresh_stale","The lease has ended.");c.delete(t);if(s&&n.some(
e=>r?.invalidatedTags.has(e))){throw new Refusal(409,"refresh_stale","A tag was invalidated during the load.")}if(
i.size>=imitatedValuesMax&&!i.has(t))throw notImitated(`more than ${imitatedValuesMax} values`);const a=o()+spanIn(e,
"ttl",Infinity);i.set(t,{text:e.body,tags:n,freshUntil:a,keptUntil:a+spanIn(e,"stale",0)});return answerWith(201)},
"DELETE /v1/cache/*/refresh"({headers:e},t){if(leaseOf(t)?.token===e[leaseField])c.delete(t);return answerWith(204)},
"DELETE /v1/cache/*"(e,t){checkKey(t);drop(t);return answerWith(204)},"DELETE /v1/cache"({query:e}){const[t,n]=[e.get(
"tag"),e.get("prefix")];if(t!==null&&n===null){checkTags([t]);for(const[s,r]of i)if(r.tags.includes(t))i.delete(s);for(
const a of c.values())a.invalidatedTags.add(t)}else if(n&&t===null){for(const s of[...i.keys(),...c.keys()])if(
s.startsWith(n))drop(s)}else{throw new Refusal(422,"invalid_parameter",
"Give either a tag or a prefix that is not empty.")}return answerWith(200,{pending:[]})}}}const jobDefaults={
queue:"default",priority:5,maxAttempts:20,base:15e3,max:36e5};const payloadBytesMax=1<<20;const planBytesMax=64<<10;
const spawnBytesMax=5<<20;const jobTagsMax=10;const delayMax=inMilliseconds("3650d","delay");const spanBetween=(n,s)=>(e
,t)=>/^\d+(\.\d+)?(ms|s|m|h|d)?$/.test(String(e))&&inMilliseconds(e,t)>=inMilliseconds(n,t)&&inMilliseconds(e,t
)<=inMilliseconds(s,t);const tagsUpTo=t=>e=>Array.isArray(e)&&e.length<=t&&e.every(isJobName);
const isQueueName=e=>isJobName(e)&&e!=="."&&e!=="..";const integerIn=(t,n)=>e=>Number.isInteger(e)&&e>=t&&e<=n;
const oneOf=(...t)=>e=>t.includes(e);const objectOf=(o,...i)=>(e,t)=>{if(typeof e!=="object")return false;for(
const n of[...i,...Object.keys(e)]){const[s,r]=[e[n],`${t}/${n}`];if(!Object.keys(o).includes(n))throw new Refusal(422,
"invalid_body",`${r} is an unknown member`);const a=s===undefined||s===null?!i.includes(n):o[n](s,r);if(!a
)throw new Refusal(422,"invalid_body",`${r} cannot be ${JSON.stringify(s)}`)}return true};const isLimit=(e,t)=>{
const n=objectOf({count:integerIn(1,1e9),per:spanBetween("1ms","30d")},"count","per");return objectOf({key:isJobName,
concurrency:integerIn(1,1e4),rate:n},"key")(e,t)&&Boolean(e.concurrency||e.rate)};const isBackoff=(e,t)=>objectOf({
kind:oneOf("fixed","linear","exponential"),base:spanBetween("1ms","30d"),max:spanBetween("1ms","30d"),
jitter:e=>typeof e==="number"&&e>=0&&e<=1})(e,t)&&backoffOf({backoff:e}).base<=backoffOf({backoff:e}).max;
const isDebounce=(e,t)=>{const n={key:isJobName,for:spanBetween("1ms","365d"),max:spanBetween(0,`${delayMax}ms`)};
return objectOf(n,"key","for")(e,t)&&debounceTimesOf(e).quiet<=debounceTimesOf(e).max};const isForbidden=()=>false;
const followUpRules=()=>({type:isJobName,payload:()=>true,priority:integerIn(0,9),maxAttempts:integerIn(1,1e3),
timeout:spanBetween("100ms","1d"),tags:tagsUpTo(jobTagsMax-1),limit:isLimit,backoff:isBackoff});
const payloadBytesOf=e=>e?utf8Of(JSON.stringify(e.payload??null)).length:0;function checkJob(n,t,e=""){const s=objectOf(
followUpRules(),"type");objectOf({...followUpRules(),queue:isQueueName,tags:tagsUpTo(jobTagsMax),onComplete:s,onDead:s,
delay:spanBetween(0,`${delayMax}ms`),runAt:e=>!n.delay&&timeOf(e)>=0&&timeOf(e)<=t+delayMax,unique:objectOf({
key:isJobName,until:oneOf("finished","started","window"),window:spanBetween("1ms","365d")},"key"),debounce:(e,t
)=>!n.unique&&!n.delay&&!n.runAt&&isDebounce(e,t)},"type")(n,e);if(payloadBytesOf(n.onComplete)+payloadBytesOf(n.onDead
)>planBytesMax){throw new Refusal(422,"invalid_body",`The follow-ups have more than ${planBytesMax} bytes.`)}if(
payloadBytesOf(n)>payloadBytesMax){throw new Refusal(413,"payload_too_large",
`The payload has more than ${payloadBytesMax} bytes.`)}}function checkChildren(e,o,i){if(utf8Of(JSON.stringify(e)
).length>spawnBytesMax){throw new Refusal(413,"payload_too_large",`The jobs have more than ${spawnBytesMax} bytes.`)}
const c=objectOf({tags:tagsUpTo(jobTagsMax-1),unique:isForbidden,debounce:isForbidden});e.forEach((e,t)=>{const{queue:n,
tags:s,unique:r,debounce:a}=e;checkJob(e,i,`/jobs/${t}`);c({tags:s,unique:r,debounce:a},`/jobs/${t}`);if(n&&n!==o
)throw new Refusal(409,"conflict","A child belongs in its parent's queue.")})}function checkSchedule(e,t,n){checkJob(e,n
);objectOf({misfire:oneOf("fire_once","skip")})({misfire:t},"");const s={tags:tagsUpTo(jobTagsMax-2),runAt:isForbidden,
debounce:isForbidden};objectOf(s)({tags:e.tags,runAt:e.runAt,debounce:e.debounce},"/job");if(payloadBytesOf(e
)>planBytesMax){throw new Refusal(422,"invalid_body",`/job/payload has more than ${planBytesMax} bytes`)}}
function checkLease({types:e,max:t,lease:n}){const s={types:e=>e.every(isJobName),max:integerIn(1,1e3),
lease:spanBetween("100ms","1d")};objectOf(s)({types:e,max:t,lease:n},"")}function debounceTimesOf(e){
const t=inMilliseconds(e.for,"for");return{quiet:t,max:e.max?inMilliseconds(e.max,"max"):10*t}}function backoffOf({
backoff:e}){const[t,n]=[e?.base,e?.max].map(e=>e==null?undefined:inMilliseconds(e,"backoff"));return{base:t??Math.min(
jobDefaults.base,n??Infinity),max:n??Math.max(jobDefaults.max,t??0)}}function pauseAfter(e,t){const{base:n,max:s
}=backoffOf(t);const r={fixed:1,linear:e,exponential:2**(e-1)}[t.backoff?.kind??"exponential"];return Math.min(n*r,s)}
const stepBytesMax=1<<20;const resultBytesOf=e=>utf8Of(JSON.stringify(e)??"").length;const tooManySteps=()=>new Refusal(
409,"conflict","A job keeps up to 1,000 steps, and 1 MiB of names and results.");function endWaitWith(e,t){
t.state="notified";t.event=e.name;t.result=e.result}function endJoinWith(e,t){t.state="notified";t.result=e}
class ImitatedSteps{steps=new Map;bytes=0;list(){return[...this.steps.values()]}save(e,t){const n=this.steps.get(
stepLabel(false,e));return{step:n??this.put({name:e,state:"done",result:t}),isNew:!n}}wait(e,t,n,{on:s,children:r}){if(
t>n+delayMax)throw new Refusal(422,"invalid_body","A wait may last up to 3650 days.");const a=this.findWait(e,n);if(
a&&a.children!==r)throw new Refusal(409,"conflict","Another kind of wait has this name.");if(
s&&a?.state==="notified"&&!a.on)throw new Refusal(409,"conflict","This name was notified.");if(a)return a;const[o
]=this.list().filter(e=>e.notifiedAt!==undefined&&s?.includes(e.name)).sort((e,t)=>e.notifiedAt-t.notifiedAt);if(
o&&this.list().reduce((e,t)=>e+(t.event?resultBytesOf(t.result):0),0)>=stepBytesMax){throw tooManySteps()}
const i=t>n?"waiting":"elapsed";const c=this.put({name:e,state:i,until:t,...s&&{on:s},...r&&{children:r}});if(o
)endWaitWith(o,c);return c}join(e,t,n,s){const r=!this.findWait(e,n);const a=this.wait(e,t,n,{children:true});if(s&&(
r||a.state==="waiting"))endJoinWith(s,a);return a}endJoins(e,t){const n=this.list().filter(e=>e.children&&this.findWait(
e.name,t).state==="waiting");for(const s of n)endJoinWith(e,s);return n.length>0}notify(t,e,n,s){if(!isJobName(t)
)throw new Refusal(422,"invalid_body",`/name cannot be ${JSON.stringify(t)}`);if(resultBytesOf(e)>resultMax
)throw new Refusal(422,"invalid_body","/result has more than 64 KiB");const r=this.findWait(t,n);if(r?.on
)throw new Refusal(409,"conflict","This wait ends with one of its events.");if(r?.children)throw new Refusal(409,
"conflict","This wait ends with the job's children.");if(r&&r.state!=="waiting")return{step:r,endsWait:false};if(s
)throw new Refusal(409,"conflict","The job has ended.");const a=this.put({name:t,state:"notified",result:e,notifiedAt:n}
);const o=this.list().filter(e=>e.on?.includes(t)&&this.findWait(e.name,n).state==="waiting");for(const i of o
)endWaitWith(a,i);return{step:a,endsWait:r!==undefined||o.length>0}}hasOpenWait(t){return this.list().some(
e=>e.state==="waiting"&&e.until>t)}endOpenWaits(){for(const e of this.steps.values())if(e.state==="waiting"
)e.state="elapsed"}findWait(e,t){const n=this.steps.get(stepLabel(true,e));if(n?.state==="waiting"&&n.until<=t
)n.state="elapsed";return n}put(e){const t=stepLabel(e.state!=="done",e.name);const n=!this.steps.has(t);
const s=this.bytes+resultBytesOf(e.result)+(n?utf8Of(e.name+(e.on?.join("\n")??"")).length:0);if(
s>stepBytesMax||n&&this.steps.size>=stepsMax)throw tooManySteps();this.bytes=s;this.steps.set(t,e);return e}}
const imitatedJobsMax=1e5;const attemptsShownMax=10;const jobWaitMax=6e4;let lastSerial=0;const nextSerial=()=>(
++lastSerial).toString(16).padStart(16,"0");const priorityOf=e=>e.given.priority??jobDefaults.priority;
const attemptsMaxOf=e=>e.given.maxAttempts??jobDefaults.maxAttempts;const byTurn=(e,t
)=>e.keepsPlace||t.keepsPlace?Number(!e.keepsPlace)-Number(!t.keepsPlace):priorityOf(t)-priorityOf(e)||e.runAt-t.runAt;
const keyIn=(e,...t)=>JSON.stringify([e,...t]);const isUnfinished=e=>e.state==="waiting"||e.state==="leased";
function childCountsOf({children:e=[]}){const t=t=>e.filter(e=>e.state===t).length;return{completed:t("completed"),
dead:t("dead"),cancelled:t("cancelled")}}const joinResultOf=e=>e.children?.some(isUnfinished)?undefined:childCountsOf(e)
const jobStates=["scheduled","ready","held","leased","retrying","completed","dead","cancelled"];
const isCondition=e=>jobStates.includes(e?.state)&&Object.keys(e).every(e=>e==="state"||e==="at");
function retryConditionOf(e){const t=JSON.parse(e);if("if"in t||!Object.values(t).some(isCondition))return t.if;
throw new Refusal(422,"invalid_body",'unknown member: a condition is called "if"')}function shownParts(e){const{type:t,
payload:n=null,queue:s,tags:r=[],...a}=JSON.parse(JSON.stringify(e));const o=r?.filter(e=>e!==typedTag);return{type:t,
payload:payloadOf({payload:n,tags:r}),options:{...a,...o?.length&&{tags:o}}}}function shownJob({id:e,queue:t,given:n,
idempotencyKey:s,runAt:r,attempt:a}){const{type:o,payload:i,options:c}=shownParts(n);return{id:e,type:o,payload:i,
queue:t,options:{...c,...s&&{idempotencyKey:s}},runAt:new Date(r),attempt:a}}function imitatedJobs({now:l,waitFor:c}){
const i=new Map;const d=new Map;const s=new Map;const u=new Map;const f=new Map;const a=new Map;function uniqueHolder(e,
{unique:t}){const n=t&&s.get(keyIn(e,t.key));return n&&l()<n.until?n.job:undefined}function takeUniqueKey(e){const{
unique:t}=e.given;if(!t||uniqueHolder(e.queue,e.given))return;const n=e.enqueuedAt+inMilliseconds(t.window??Infinity,
"window");s.set(keyIn(e.queue,t.key),{job:e,until:n})}function freeUniqueKey(e,...t){const{unique:n}=e.given;if(
!n||!t.includes(n.until)||uniqueHolder(e.queue,e.given)!==e)return;s.delete(keyIn(e.queue,n.key))}
function maybeDebounce(e,{type:t,payload:n,debounce:s}){const r=s&&u.get(keyIn(e,t,s.key));if(
!r||r.attempts.length||r.finishedAt!==undefined)return undefined;r.given.payload=n;const{quiet:a,max:o}=debounceTimesOf(
s);if(stateOf(r)==="scheduled")r.runAt=Math.min(l()+a,r.enqueuedAt+o);return r}function checkRoomFor(e){if(
i.size+e>imitatedJobsMax)throw notImitated(`more than ${imitatedJobsMax} jobs`)}function add(e,t,n){checkRoomFor(1);
const s=l();const r=inMilliseconds(t.debounce?.for??t.delay??0,"delay");const a=t.runAt?Date.parse(t.runAt):s+r;
const o={id:nextSerial(),queue:e,given:t,idempotencyKey:n,state:"waiting",enqueuedAt:s,runAt:Math.max(a,s),attempt:0,
attempts:[],steps:new ImitatedSteps};i.set(o.id,o);if(t.debounce)u.set(keyIn(e,t.type,t.debounce.key),o);takeUniqueKey(o
);return o}function enqueueOnce({body:e,headers:t,query:n}){const s=JSON.parse(e);checkJob(s,l());
const r=s.queue??jobDefaults.queue;const a=t["Idempotency-Key"];if(!isJobName(a))throw new Refusal(422,
"invalid_parameter","An Idempotency-Key has 1 to 512 bytes.");const o=f.get(keyIn(r,a));if(o&&l()<o.until){if(o.body===e
)return o.answer;throw new Refusal(422,"idempotency_key_reused",
"This Idempotency-Key was already used with a different body.")}const i=n.get("keyFor");const c=uniqueHolder(r,s
)??maybeDebounce(r,s);const u=c?answerWith(200,{id:c.id,duplicate:true}):answerWith(202,{id:add(r,s,i?undefined:a).id});
f.set(keyIn(r,a),{body:e,answer:u,until:l()+inMilliseconds(i??"24h","keyFor")});return u}function countAgainstLimit({
queue:t,given:{limit:n}}){if(!n)return;const s=l()-inMilliseconds(n.rate?.per??0,"per");const e=(a.get(keyIn(t,n.key)
)??[]).filter(e=>e>s);const r=[...i.values()].filter(e=>e.state==="leased"&&e.queue===t&&e.given.limit?.key===n.key);if(
e.length>=(n.rate?.count??Infinity)||r.length>=(n.concurrency??Infinity)){throw notImitated(
`a job that waits for its limit '${n.key}'`)}a.set(keyIn(t,n.key),[...e,l()])}function due(t,n){const s=l();return[
...i.values()].filter(e=>e.state==="waiting"&&e.runAt<=s).filter(e=>t.includes(e.given.type)&&e.queue===(n??e.queue)
).sort(byTurn)}function lease(e){countAgainstLimit(e);freeUniqueKey(e,"started");e.state="leased";e.keepsPlace=false;
e.token=nextSerial();e.attempts=[...e.attempts,{number:++e.attempt,outcome:"running"}].slice(-attemptsShownMax);
return JSON.parse(JSON.stringify({...r(e),token:e.token}))}const r=e=>({id:e.id,queue:e.queue,type:e.given.type,
payload:e.given.payload??null,tags:e.given.tags??[],attempt:e.attempt,maxAttempts:attemptsMaxOf(e),priority:priorityOf(e
),enqueuedAt:new Date(e.enqueuedAt)});function stateOf(e){if(e.state!=="waiting")return e.state;return e.runAt<=l(
)?"ready":e.attempts.at(-1)?.outcome==="failed"?"retrying":"scheduled"}function stateTimeOf(e){if(["ready","leased"
].includes(stateOf(e)))return{};return e.state==="waiting"?{runAt:new Date(e.runAt)}:{finishedAt:new Date(e.finishedAt)}
}function isAsSeen(e,t){const{runAt:n,finishedAt:s}=stateTimeOf(e);return t.state===stateOf(e)&&t.at===(n??s
)?.toISOString()}function known(e){const t=i.get(e);if(!t)throw new Refusal(404,"not_found","There is no such job.");
return t}function end(e,t,n){e.state=t;e.finishedAt=l();e.keepsPlace=false;freeUniqueKey(e,"started","finished");if(
e.parent)maybeWake(e.parent);const s={completed:e.given.onComplete,dead:e.given.onDead,cancelled:undefined}[t];if(!s
)return;const r={payload:s.payload??null,parent:{id:e.id,state:t,attempt:e.attempt,...n}};add(e.queue,{...s,payload:r,
tags:[...s.tags??[],`parent:${e.id}`]})}function maybeWake(e){if(e.state==="completed"||e.state==="cancelled")return;
const t=joinResultOf(e);if(t&&e.steps.endJoins(t,l())&&h(e))putBack(e,0)}function addChild(e,t){const n=add(e.queue,{
...t,tags:[...t.tags??[],`parent:${e.id}`]});n.parent=e;return n}function saveStep(e,t,n){const s=e.steps.save(t,n);if(
s.isNew){e.attempt=1;e.attempts.at(-1).number=1;e.savedWith=e.token}return s}function heldWith(e,t){const n=known(t);if(
n.state!=="leased"||n.token!==e)throw new Refusal(409,"lease_lost","The lease has ended.");return n}const e=(r,a)=>({
body:e},t)=>{const n=JSON.parse(e);const s=heldWith(n.token,t);Object.assign(s.attempts.at(-1),{outcome:r},n.error&&{
error:n.error});a(s,n);return answerWith(200)};function putBack(e,t){e.state="waiting";e.runAt=l()+t}
const h=e=>e.state==="waiting"&&e.attempts.at(-1)?.outcome==="released";const o=e=>stateOf(e
)==="scheduled"&&e.steps.hasOpenWait(l());const p=()=>new Refusal(409,"conflict",
"The job's current state does not allow this.");const t={"POST /v1/jobs":enqueueOnce,async"POST /v1/queues/*/lease"({
body:e,signal:t},n){const s=JSON.parse(e);checkLease(s);const{types:r,max:a,wait:o}=s;const i=await c(()=>{const e=due(r
,n).slice(0,a).map(lease);return e.length?e:undefined},inMilliseconds(o,"wait"),t);return answerWith(200,{jobs:i??[]})},
"GET /v1/queues/*":(e,t)=>answerWith(200,{name:t,paused:false}),"POST /v1/jobs/*/extend":e("running",()=>undefined),
"POST /v1/jobs/*/complete":e("completed",(e,{result:t})=>{e.result=t;end(e,"completed",{result:t??null})}),
"POST /v1/jobs/*/fail":e("failed",(e,{error:t,retry:n})=>{if(n===false||e.attempt>=attemptsMaxOf(e))end(e,"dead",{
error:t});else putBack(e,pauseAfter(e.attempt,e.given))}),"POST /v1/jobs/*/release":e("released",(e,{retryIn:t=0})=>{
e.attempt--;const n=inMilliseconds(t,"retryIn");putBack(e,n);e.keepsPlace=n===0&&e.savedWith===e.token}),
"GET /v1/jobs/*/steps":(e,t)=>answerWith(200,{steps:known(t).steps.list()}),"POST /v1/jobs/*/step"({body:e},t){const{
token:n,name:s,result:r}=JSON.parse(e);return answerWith(200,saveStep(heldWith(n,t),s,r).step)},
"POST /v1/jobs/*/children"({body:e},t){const{token:n,name:s,jobs:r}=JSON.parse(e);const a=heldWith(n,t);checkChildren(r,
a.queue,l());checkRoomFor(r.length);const{step:o,isNew:i}=saveStep(a,s,{count:r.length});if(i)(a.children??=[]).push(
...r.map(e=>addChild(a,e)));return answerWith(200,o)},"POST /v1/jobs/*/wait"({body:e},t){const{token:n,name:s,delay:r,
runAt:a,on:o,children:i}=JSON.parse(e);const c=heldWith(n,t);const u=a?Date.parse(a):l()+inMilliseconds(r,"delay");
const d=i?c.steps.join(s,u,l(),joinResultOf(c)):c.steps.wait(s,u,l(),{on:o});if(d.state==="waiting"){c.attempts.at(-1
).outcome="released";Object.assign(c,{state:"waiting",runAt:d.until,attempt:c.attempt-1})}return answerWith(200,d)},
"POST /v1/jobs/*/notify"({body:e},t){const[n,{name:s,result:r}]=[known(t),JSON.parse(e)];const{step:a,endsWait:o
}=n.steps.notify(s,r,l(),["completed","cancelled"].includes(n.state));if(o&&h(n))putBack(n,0);return answerWith(200,a)},
"GET /v1/jobs"({query:n}){const e=[...i.values()].filter(({queue:e,given:t})=>t.tags?.includes(n.get("tag"))&&e===(
n.get("queue")??e));return answerWith(200,{items:e.map(e=>({...r(e),state:stateOf(e)})),next:null})},"GET /v1/jobs/*"({
query:e},t){if(inMilliseconds(e.get("wait")??0,"wait")>jobWaitMax){throw new Refusal(422,"invalid_parameter",
"wait may be up to a minute")}const n=known(t);if(e.has("wait")&&isUnfinished(n))throw notImitated(
"waiting for a job to end");const s={unfinished:n.children?.filter(isUnfinished).length,...childCountsOf(n)};
return answerWith(200,{...r(n),...stateTimeOf(n),state:stateOf(n),result:n.result,attempts:n.attempts,...n.children&&{
children:s}})},"POST /v1/jobs/*/cancel"(e,t){const n=known(t);if(n.state==="completed"||n.state==="dead")throw p();if(
n.state==="leased")n.attempts.at(-1).outcome="cancelled";end(n,"cancelled");return answerWith(200)},
"POST /v1/jobs/*/retry"({body:e,query:t},n){const s=retryConditionOf(e);const r=known(n);if(
r.state==="leased"||s&&!isAsSeen(r,s))throw p();if(t.get("safe")==="true"&&(r.state==="completed"||o(r))){
throw new Refusal(409,"job_spared","The job has completed, or is in one of its waits.")}if(h(r))r.steps.endOpenWaits();
if(r.state!=="waiting"){r.attempt=0;r.result=undefined;takeUniqueKey(r)}putBack(r,0);return answerWith(200)},
"PUT /v1/queues/*/schedules/*"({body:e},t,n){const{cron:s,timeZone:r="UTC",misfire:a,job:o}=JSON.parse(e);checkSchedule(
o,a,l());const{type:i,payload:c,options:u}=shownParts(o);d.set(keyIn(t,n),{id:n,cron:s,timeZone:r,type:i,payload:c,
queue:t,options:{...u,...a&&{misfire:a}}});return answerWith(200)},"DELETE /v1/queues/*/schedules/*":(e,t,n
)=>answerWith(d.delete(keyIn(t,n))?204:404)};return{routes:t,waiting:()=>[...i.values()].filter(e=>e.state==="waiting"
).map(shownJob),schedules:()=>[...d.values()],leaseNext(e){const[t]=due(e);return t&&{leased:lease(t),shown:shownJob(t),
isDead:()=>t.state==="dead"}}}}const eventBytesMax=16<<10;const eventKeyBytesMax=512;const eventKeyTime=864e5;
const grantChannelsMax=32;const grantTimeMax=36e5;const imitatedRecordsMax=1e5;function imitatedChannels({now:i}){
const c=[];const a=[];const s=[];const u=new Map;function record(e,t){const n=c.length+a.length+s.length;if(
n>=imitatedRecordsMax)throw notImitated(`more than ${imitatedRecordsMax} events, grants and revocations`);e.push(t);
return`${Math.floor(i())}-${n}`}const e={"POST /v1/channels/*/events"({body:e,headers:t},n){const s=t["Idempotency-Key"]
if(utf8Of(e).length>eventBytesMax){throw new Refusal(413,"payload_too_large",
`The event has more than ${eventBytesMax} bytes.`)}if(s.length>eventKeyBytesMax){throw new Refusal(422,
"invalid_parameter",`Idempotency-Key has more than ${eventKeyBytesMax} bytes.`)}const r=JSON.stringify([n,s]);
const a=u.get(r);if(a&&i()<=a.until){if(a.body!==e)throw new Refusal(422,"idempotency_key_reused",
"This key was used with other data.");return answerWith(200,{id:a.id})}const o=record(c,{channel:n,data:JSON.parse(e)});
u.set(r,{id:o,body:e,until:i()+eventKeyTime});return answerWith(200,{id:o})},"POST /v1/channels/*/revoke":(e,t
)=>answerWith(200,{id:record(s,t)}),"POST /v1/grants"({body:e}){const{channels:t,ttl:n="30m"}=JSON.parse(e);
const s=inMilliseconds(n,"ttl");if(t.length<1||t.length>grantChannelsMax){throw new Refusal(422,"invalid_body",
`/channels must have 1 to ${grantChannelsMax} names`)}if(s<=0||s>grantTimeMax)throw new Refusal(422,"invalid_body",
`/ttl cannot be ${n}`);const r=new Date(i()+s);record(a,{channels:t,expiresAt:r});return answerWith(200,{
grant:randomName(),expiresAt:r})}};return{events:c,grants:a,revocations:s,routes:e}}const imitatedWaitsMax=1e4;
function testClock(){let t=0;let a=false;const o=[];const i=()=>Date.now()+t;function wake(){for(const e of o.splice(0)
)e()}return{now:i,wake:wake,async waitFor(e,t,n){const s=i()+t;while(!a&&!n?.aborted){const r=e();if(r!==undefined||i(
)>=s)return r;if(o.length>=imitatedWaitsMax)throw notImitated(`more than ${imitatedWaitsMax} requests that wait`);
n?.addEventListener("abort",wake);await new Promise(e=>o.push(e));n?.removeEventListener("abort",wake)}return undefined
},advance(e){t+=e;wake()},end(){a=true;wake()}}}function imitatedBreakers({now:t}){const n=new Map;const r=new Set;
function named(e){if(!n.has(e))n.set(e,ownBreaker(t));return n.get(e)}return{setBreaker(e,t){n.delete(e);if(t)r.add(e
);else r.delete(e)},routes:{"POST /v1/breakers/*/acquire"(e,t){if(r.has(t))return answerWith(200,{allow:false,
state:"forced_open"});const{allow:n,isProbe:s}=named(t).acquire();return answerWith(200,{allow:n,
state:!n?"open":s?"half_open":"closed"})},"POST /v1/breakers/*/report"({body:e},t){for(const{outcome:n,status:s
}of JSON.parse(e).reports){if(n!=="ignored"||s)named(t).note(n==="failure"&&!isCallerError({status:s}))}
return answerWith(204)}}}}function imitatedNode(){const l=testClock();const e=imitatedJobs(l);const t=imitatedChannels(l
);const n=imitatedBreakers(l);const f=Object.entries({...imitatedCache(l),...e.routes,...t.routes,...n.routes,
"POST /v1/metrics/events":()=>answerWith(202)}).map(([e,t])=>({pattern:new RegExp(`^${e.replace(/\*/g,"([^/]*)")}$`),
route:t}));return{jobs:e,channels:t,advance:l.advance,end:l.end,setBreaker:n.setBreaker,async answer(e,t,{body:n="",
headers:s={},signal:r}){const[a,o=""]=t.split("?");const i=`${e} ${a}`;const c=f.find(({pattern:e})=>e.test(i));if(!c
)throw notImitated(i);const u=new URLSearchParams(o.replace(/,/g,"&tags="));try{const d=c.pattern.exec(i).slice(1).map(
decodeURIComponent);return await c.route({query:u,headers:s,body:n,signal:r},...d)}catch(e){if(e instanceof Refusal
)return e.answer;throw e}finally{l.wake()}}}}const drainAttemptsMax=1e4;let restoreCurrent;function pushedRequest(e,t){
const{queue:n,priority:s,maxAttempts:r}=jobDefaults;const[a,o]=[nextSerial(),Math.floor(Date.now()/1e3)];
const i=JSON.stringify({id:a,queue:n,priority:s,maxAttempts:r,attempt:1,enqueuedAt:new Date,tags:[],...e});
const c=base64Of(hmacOf(t,utf8Of(`${a}.${o}.${i}`)));return new Request("http://localhost/",{method:"POST",body:i,
headers:{"Content-Type":"application/json","webhook-id":a,"webhook-timestamp":`${o}`,"webhook-signature":`v1,${c}`}})}
function testTribeOver(i,c,e){if(typeof TextEncoder==="undefined"||typeof Headers==="undefined"){
const r="In Jest, begin this file with /** @jest-environment node */";throw new TribeError(
`The client is server code. ${r}`,0,"not_imitated")}const n=utf8Of(randomName());let t=imitatedNode();const s={answer:(
...e)=>t.answer(...e),signingKey:`whsec_${base64Of(n)}`,workers:[],replay:e?.replay===true};function inUse(){if(
i.standIn()===s)return t;throw new TribeError("This test has restored the client. Call useTestTribe() again.",0,
"restored")}async function drain(t,n={}){i.checkOptions("drain",n,
"timeout isFailure keepResult waitsForBreakers onError");const s={completed:[],failed:[]};for(
let e=0;e<drainAttemptsMax;e++){const r=inUse().jobs.leaseNext(Object.keys(t));if(!r)return s;const{word:a,error:o
}=await c(r.leased,t[r.leased.type],n);if(isSignal(o))throw o;if(a==="complete")s.completed.push(r.shown);if(a==="fail"
)s.failed.push({...r.shown,error:o,isDead:r.isDead()})}throw new TribeError(
`drain gives up after ${drainAttemptsMax} attempts. Do jobs enqueue each other?`,0,"endless_drain")}function restore(){
if(i.standIn()!==s)return;for(const e of s.workers)e.abort();t.end();i.reset(undefined)}restoreCurrent?.();
restoreCurrent=restore;i.reset(s);return{get jobs(){return inUse().jobs.waiting()},get schedules(){return inUse(
).jobs.schedules()},get events(){return[...inUse().channels.events]},get grants(){return[...inUse().channels.grants]},
get revocations(){return[...inUse().channels.revocations]},drain:drain,restore:restore,advance(e){
const t=inMilliseconds(e,"advance");if(t<0||t===Infinity)throw optionError(`advance: the clock cannot move by ${e}`);
inUse().advance(t)},breaker:e=>({open:()=>inUse().setBreaker(e,true),close:()=>inUse().setBreaker(e,false)}),request:(e,
t)=>pushedRequest(jobOf(e,t??null,{},i.warn),n),reset(){inUse().end();t=imitatedNode();i.reset(s)}}}function assemble(e
){const t=connect(e);const n=metricsOver(t);const s=hiddenWorkOver(t,n.track);const r=jobRequestsOver(t);const{
runLeased:a,...o}=workersOver(t,r,s);const i={...cacheOver(t,s),...jobsOver(t,r),...o,...channelsOver(t),
...breakersOver(t,n.track,s),...n,adminHandler:adminOver(t)};return{tribe:i,connection:t,runLeased:a}}
export function createTribe(e={}){return assemble(e).tribe}const standardParts=assemble({});
const standard=standardParts.tribe;export function useTestTribe(e={}){return testTribeOver(standardParts.connection,
standardParts.runLeased,e)}export const cacheWithRefresh=standard.cacheWithRefresh;export const get=standard.get;
export const set=standard.set;export const del=standard.del;export const invalidate=standard.invalidate;
export const enqueue=standard.enqueue;export const processQueue=standard.processQueue;
export const worker=standard.worker;export const receive=standard.receive;export const schedule=standard.schedule;
export const unschedule=standard.unschedule;export const getJob=standard.getJob;
export const cancelJob=standard.cancelJob;export const retryJob=standard.retryJob;
export const notifyJob=standard.notifyJob;export const publish=standard.publish;export const grant=standard.grant;
export const revokeGrants=standard.revokeGrants;export const breaker=standard.breaker;
export const safeStripeCall=standard.safeStripeCall;export const safeEmailCall=standard.safeEmailCall;
export const safeDatabaseCall=standard.safeDatabaseCall;export const track=standard.track;
export const withMetrics=standard.withMetrics;export const adminHandler=standard.adminHandler;

export class TribeError extends Error{name="TribeError";status;code;constructor(e,t=0,n="unreachable"){super(e);
this.status=t;this.code=n}}export class Discard extends Error{name="Discard";isDiscard=true}
export class Retry extends Error{name="Retry";tribeRetry;constructor(e={}){super(
e.message??"The job has asked for a retry",e);this.tribeRetry={after:retryPauseOf(e)}}}const clock=()=>Math.floor(
performance.timeOrigin+performance.now());const units={ms:1,s:1e3,m:6e4,h:36e5,d:864e5};function inMilliseconds(e,t){
const[,n,s="s"]=/^(-?[\d.]+(?:e[+-]?\d+)?|Infinity)(ms|s|m|h|d)?$/.exec(String(e))??[];const r=Number(n)*units[s];if(
Number.isNaN(r))throw optionError(`${t}: '${e}' is not a time span such as 300, '5m' or '250ms'`);return r}
function retryPauseOf(e){if(typeof e!=="object")throw optionError(`Retry takes options, such as { after: '10m' }`);
checkOptions("Retry",e,"after message cause");if(e.after===undefined)return undefined;const t=inMilliseconds(e.after,
"after");if(t>3650*units.d)throw optionError(`after: '${e.after}' is more than 3,650 days`);return Math.max(t,0)}
function timeOf(e){const[,t]=/^(\d{4}-\d\d-\d\d)[T ](?!24)\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)$/i.exec(String(e)
)??[];return t&&new Date(t).toJSON()?.startsWith(t)?Date.parse(String(e)):NaN}const optionError=e=>new TribeError(e,422,
"invalid_option");function checkOptions(e,t,n){const s=n.split(" ");const r=typeof t==="object"?Object.keys(t??{}):[
String(t)];const i=r.find(e=>!s.includes(e));if(i!==undefined)throw optionError(
`${e} has no option '${i}'; it knows ${s.join(", ")}`)}const spanText=e=>`${Math.ceil(e)}ms`;const after=(e,t
)=>setTimeout(t,Math.min(Math.max(e,0),2**31-1));function stopTimer(e){if(e!==undefined)clearTimeout(e)}
function letProcessEnd(e){if(typeof e==="number")Object(globalThis).Deno?.unrefTimer?.(e);else Object(e).unref?.();
return e}const sleep=t=>new Promise(e=>after(t,e));async function within(t,e,n){if(t===Infinity)return e;let s;
const r=new Promise(e=>{s=after(t,e)}).then(n);try{return await Promise.race([e,r])}finally{stopTimer(s)}}
async function limited(t,n,e){return within(t,e(),()=>{const e=Object.assign(new Error(`No result within ${t} ms`),{
name:"TimeoutError"});after(0,()=>n.abort(e));throw e})}const halves=/[\ud800-\udfff]/gu;
const segment=e=>encodeURIComponent(String(e).replace(halves,e=>`%${e.charCodeAt(0).toString(16)}`));const shortened=(e,
t)=>String(e).slice(0,t).replace(halves,"");const objectText=/\[object (?:Object|Promise)\]/;
const isAmbiguousKey=e=>objectText.test(String(e));function refuse(e){throw optionError(e)}function warnOfKeys(e,t,n){
const[s]=objectText.exec(t.join())??[];if(!s)return;const r=s==="[object Promise]"?"await it first":"use its id";n(
`${e}: a name, key or tag contains ${s}, which is the same for every object; ${r}`)}const checkKeys=(e,t)=>warnOfKeys(e,
t,refuse);const marked=/^\$+(date|bigint|map|set):/;const markInJSON=/"\$+(?:date|bigint|map|set):/;
const looksLikeMark=e=>e[0]==="$"&&marked.test(e);const isBytes=e=>ArrayBuffer.isView(e
)||e instanceof ArrayBuffer||typeof Blob!=="undefined"&&e instanceof Blob;function hasMembers(e){
const t=Object.getPrototypeOf(e);return t!==null&&(Reflect.ownKeys(e).some(e=>e!=="constructor")||hasMembers(t))}
const isHollow=e=>typeof e==="object"&&e!==null&&!Array.isArray(e)&&!["Object","Number","Boolean","String"].includes(
e.constructor?.name??"Object")&&!Object.keys(e).length&&hasMembers(e);function isOrdinary(e){if(typeof e==="string"
)return!looksLikeMark(e);if(typeof e==="number"||typeof e==="boolean"||e===null)return true;if(typeof e!=="object"
)return false;const t=Object.getPrototypeOf(e);return(t===Object.prototype||t===Array.prototype
)&&typeof e.then!=="function"}function encode(e,o,a,c=a){let u=false;const l=new WeakSet;const t=JSON.stringify(e,
function(e,t){if(t===this[e]&&isOrdinary(t)||e==="0"&&l.has(this))return t;const n=o?this[e]:t;if(n instanceof Date&&t
)return`$date:${t}`;if(typeof n==="bigint"){u=true;return`$bigint:${n}`}if(t instanceof Map||t instanceof Set){u=true;
const i=[t instanceof Map?"$map:":"$set:",...t];l.add(i);return i}const s=typeof t==="object"&&[this[e],t].find(isBytes)
const r=isHollow(t)?c:a;if(s)r(
`the bytes of this ${s.constructor.name} will not come back as such; pass them as base64 text`);if(
typeof t?.then==="function"){c("a Promise travels as JSON, and will not come back as such; await it first")}else if(
t instanceof RegExp||t instanceof Error||!s&&isHollow(t)){r(
`a ${t.constructor.name} travels as JSON, and will not come back as such`)}if(typeof t==="string"&&typeof this[e
]?.toFixed==="function"){a("a Decimal comes back as text, whatever its type says; convert it first")}
return typeof t==="string"&&looksLikeMark(t)?`$${t}`:t});return{text:t,hasTypes:u}}function reportLosses(e,t,n=t){if(
!encode(e,false,t,n).hasTypes)return;JSON.stringify(e,(e,t)=>{if(t instanceof Map||t instanceof Set){n(
`a ${t.constructor.name} becomes {} in an event, a job's result or a follow-up job; pass an array`)}
return typeof t==="bigint"?null:t})}function unmarkedText(e){if(e.startsWith("$date:"))return new Date(e.slice(6));if(
e.startsWith("$bigint:"))return BigInt(e.slice(8));return e==="$map:"?Map:e==="$set:"?Set:e.replace(/^\$\$/,"$")}
function unmarked(t){if(typeof t==="string")return looksLikeMark(t)?unmarkedText(t):t;if(typeof t!=="object"||t===null
)return t;if(Array.isArray(t)){for(let e=0;e<t.length;e++)t[e]=unmarked(t[e]);return t[0]===Map||t[0]===Set?new t[0](
t.slice(1)):t}for(const e of Object.keys(t)){const n=t[e];const s=unmarked(n);if(s!==n)t[e]=s}return t}function decode(e
){try{const t=JSON.parse(e);return markInJSON.test(e)?unmarked(t):t}catch{return e}}function plainJSON(e){try{
return JSON.stringify(e)}catch{return JSON.stringify(e,(e,t)=>typeof t==="bigint"?String(t):t)}}const isDeeperThan=(t,e
)=>typeof e==="object"&&e!==null&&(t===0||Object.values(e).some(e=>isDeeperThan(t-1,e)));function causes(e){const t=[e];
while(t.length<5&&Object(t.at(-1)).cause)t.push(Object(t.at(-1)).cause);return t}
const signalDigest=/^(NEXT_|DYNAMIC_SERVER_USAGE|BAILOUT_TO_C|HANGING_PROMISE_REJECTION)/;const isSignal=e=>causes(e
).some(e=>signalDigest.test(e?.digest)||e?.code==="NEXT_STATIC_GEN_BAILOUT"||e?.$$typeof===Symbol.for("react.postpone"))
const refusalIn=e=>causes(e).find(e=>e?.code==="breaker_open");const isBreakerOpen=e=>refusalIn(e)!==undefined;
const isDiscard=e=>Object(e).isDiscard===true||describe(e).name==="Discard";const isRetry=e=>Object(e
).tribeRetry!==undefined;const isNotImitated=e=>e?.code==="not_imitated";const unconnected=new RegExp([
"ERR_INVALID_URL|Invalid URL|Failed to parse URL|bad port|unknown scheme|includes credentials",
"ENOTFOUND|EAI_AGAIN|getaddrinfo|dns error",
"ECONNREFUSED|\\bconnect E[A-Z]+|UND_ERR_CONNECT_TIMEOUT|Connection ?Refused|FailedToOpenSocket|Unable to connect",
"tcp connect error|error trying to connect|\\(Connect\\)","cert|wrong.version.number|before secure TLS connection"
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
const{name:r,message:i}=describe(e?.error??e);return Object.assign(new Error(
n?`The answer was ${e.status} ${e.statusText}`.trim():i),{name:n?"Response":r,stack:"",headers:e?.headers,
status:statusOf(e?.error)??statusOf(e),code:e?.error?.code})}function jobErrorOf(e,t){return returnedError(e,t??(
looksLikeResponse(e)?({status:e})=>e>=400:undefined))}const deniedResponse=e=>looksLikeResponse(e)&&isAccessDenied(e
)?returnedError(e,()=>true):undefined;function joinedWithin(e,t){let n=e-2*(t.length-1);let s=n;for(const[r,i]of t.map(
e=>e.length).sort((e,t)=>e-t).entries()){s=Math.floor(n/(t.length-r));if(i>s)break;n-=i}return t.map(e=>shortened(e,s)
).join(": ")}const withoutParameters=e=>String(e).replace(/\nparams:[^]*?(?=\n {4}at |$)/,"");function describe(e,t=1e3
){try{const n=causes(e).flatMap(e=>[e,...Array.isArray(e?.errors)?e.errors.slice(0,5):[]]);const s=n.map(
e=>typeof e?.message==="string"?e.message||e.code:typeof e==="object"?plainJSON(e):String(e));const{name:r="Error",
type:i,constructor:o}=typeof e==="object"&&e||{};const a=typeof i==="string"&&/^\w+Error$/.test(i)?i:o?.name;
const c=n.map(e=>e?.stack??(e?.message&&plainJSON(e))).filter(e=>e);return{name:shortened(
r==="Error"&&e instanceof Error&&a||r,80),message:joinedWithin(t,[...new Set(s)].filter(e=>e).map(withoutParameters)),
detail:c.map(e=>shortened(withoutParameters(e),4e3/c.length)).join("\nCaused by: ")}}catch{return{name:"Error",
message:Object.prototype.toString.call(e),detail:""}}}const isPassing=e=>e instanceof TribeError&&(
e.status>=500||e.status===429||["unreachable","idempotency_key_in_flight"].includes(e.code));
const isOutage=e=>e instanceof TribeError&&[0,502,503,504].includes(e.status)&&e.code!=="storage_full";
const isLeaseOver=e=>[404,409].includes(Object(e).status);function variable(e,t=false){try{
const n=t||typeof Deno==="undefined"||Deno.permissions.querySync({name:"env",variable:e}).state==="granted";
return n?process.env[e]:undefined}catch{return undefined}}const isBuilding=()=>variable("NEXT_PHASE"
)==="phase-production-build";const globals=globalThis;const isCloudflare=(
)=>globals.navigator?.userAgent==="Cloudflare-Workers";const isNodeJS=()=>!isCloudflare()&&!["Bun","Deno","EdgeRuntime"
].some(e=>e in globalThis);function builtinModule(e){try{return Object(globalThis).process?.getBuiltinModule?.(
`node:${e}`)}catch{return undefined}}const randomName=()=>globals.crypto?.randomUUID?.()??[Date.now(),Math.random(),
Math.random()].map(e=>e.toString(36).replace("0.","")).join("-");function newWorkerName(){const e=isNodeJS(
)&&builtinModule("os")?.hostname()||variable("HOSTNAME");const t=isCloudflare(
)||"EdgeRuntime"in globalThis?undefined:Object(globalThis).process?.pid;return[e||"client",t,!(e&&t)&&randomName(
).slice(-6)].filter(e=>e).join("-")}function workerName(){const e=globalThis;return e[Symbol.for("tribe.workerName")
]??=newWorkerName()}function currentRequest(){const e=globalThis;try{return(e[Symbol.for("@next/request-context")]??e[
Symbol.for("@vercel/request-context")])?.get?.()}catch{return undefined}}function platformOf(n){const s=new Set;let a;
const r=[()=>s.clear()];const e=[];function onReset(e){r.push(e)}function reset(e){a=e;for(const t of r)t()}
function warn(e,t=e){if(s.has(t)||s.size>=100)return;s.add(t);console.warn(`Tribe: ${e}`)}function warnOfError(e,t){if(
isSignal(t))return;const{name:n,message:s}=describe(t);const{code:r}=Object(t);warn(`${e}: ${n}: ${s}`,[e,n,
typeof r==="string"&&r,statusOf(t)].join())}const i=e=>e.catch(e=>warnOfError("work in the background failed",e)).catch(
()=>undefined);function handOver(e){try{const t=n.waitUntil?n:currentRequest();t?.waitUntil?.(e);if(
!t?.waitUntil&&!a&&isCloudflare()){warn(
"refreshes, breaker reports and metrics are lost: give createTribe the waitUntil of 'cloudflare:workers'")}
return Boolean(t?.waitUntil)}catch(e){if(e instanceof TypeError)warnOfError(
"waitUntil failed; pass work => context.waitUntil(work)",e);return false}}function inBackground(e){handOver(i(e))}
async function handOverOrFinish(e){const t=i(e);if(!handOver(t))await t}function batched(n,s){let r=[];let i=0;let o=0;
async function sendLater(){o=Math.max(i+n,clock());await sleep(Math.min(o-clock(),n));i=clock();const e=r;r=[];while(
e.length){let n=0;const t=e.findIndex((e,t)=>(n+=e.length)>3e5||t===1e3);await s(`[${e.splice(0,t>0?t:e.length)}]`)}}
onReset(()=>{r=[]});return e=>{if(a)return inBackground(s(JSON.stringify([e])));if(isBuilding())return;if(
!r.length||clock()>o+1e3)inBackground(sendLater());if(r.length<1e4)r.push(JSON.stringify(e))}}return{warn:warn,
warnOfError:warnOfError,checkOptions:checkOptions,inBackground:inBackground,handOverOrFinish:handOverOrFinish,
batched:batched,onReset:onReset,reset:reset,invalidationListeners:e,standIn:()=>a}}const placesMax=64;
const placeTime=1e3;const waitersMax=5e4;const waiterTime=3e4;function makePlaces(r=placesMax,t=placeTime){
const i=new Set;const o=new Set;function occupy(){const e={until:clock()+t};i.add(e);return()=>{i.delete(e);admit()}}
function admit(){const e=clock();for(const t of i)if(t.until<=e)i.delete(t);for(const n of o){if(i.size>=r)break;remove(
n).resolve(occupy())}}function remove(e){o.delete(e);stopTimer(e.timer);return e}function lookAgainLater(e,t){
e.timer=after(placeTime,()=>{admit();if(!o.has(e))return;if(clock()<t)lookAgainLater(e,t);else remove(e).reject(
new TribeError(`this request has waited ${waiterTime} ms behind others`))})}return{take(s){admit();if(i.size<r
)return occupy();return new Promise((e,t)=>{if(o.size>=waitersMax)throw new TribeError(
`${waitersMax} requests already wait in this process`);const n={target:s,resolve:e,reject:t};o.add(n);lookAgainLater(n,
clock()+waiterTime)})},dismiss(e,t){for(const n of o)if(n.target===e)remove(n).reject(new TribeError(t))}}}
const idleSocketTime=3e4;const agents=new Map;let fetchSetup;const dispatcherKeys=[Symbol.for(
"undici.globalDispatcher.2"),Symbol.for("undici.globalDispatcher.1")];function isDefaultDispatcher(e){
const t=Object.getOwnPropertySymbols(e).find(e=>e.description==="options");const{constructor:n,dispatch:s
}=Object.getPrototypeOf(e)??{};return t!==undefined&&n?.name==="Agent"&&e.dispatch===s&&Object.values(e[t]??{}).every(
e=>e===undefined||e===Infinity)}function isFetchPlain(){const e=globalThis;const{fetch:t}=e;const n=e[dispatcherKeys[0]
]??e[dispatcherKeys[1]];if(!fetchSetup||fetchSetup.fetch!==t||fetchSetup.dispatcher!==n){
const s=!t||t.__nextPatched===true||String(t).includes("internal/deps/undici");fetchSetup={fetch:t,dispatcher:n,
isPlain:s&&(!n||isDefaultDispatcher(n))}}return fetchSetup.isPlain}function fetchTransport(c,u){return(e,{method:t,
headers:n,body:s,onSent:r})=>{const i=new AbortController;const o=(u??fetch)(c+e,{method:t,headers:n,...s!==undefined&&{
body:s},get signal(){r();return i.signal},cache:"no-store",...{next:{internal:true}}});const a=e=>({read:async()=>({
status:e.status,headers:e.headers,text:await e.text()})});return{head:o.then(a),abort:e=>i.abort(e)}}}function unpacked(
e){const t=e.headers["content-encoding"]?.toLowerCase();const n=t&&Object({gzip:"createUnzip","x-gzip":"createUnzip",
deflate:"createUnzip",br:"createBrotliDecompress",zstd:"createZstdDecompress"})[t];const s=n&&builtinModule("zlib")[n
]?.();return s?builtinModule("stream").pipeline(e,s,()=>undefined):e}function readResponse(s){const t=s.headers;
const r=e=>t[e.toLowerCase()]??null;const i=[];return new Promise((n,e)=>{unpacked(s).on("data",e=>i.push(e)).on("error"
,e).on("end",()=>{const e=(i.length===1?i[0]:Object(globalThis).Buffer.concat(i)).toString();const t={get:r,has:e=>r(e
)!==null};n({status:s.statusCode,headers:t,text:e[0]==="\ufeff"?e.slice(1):e})})})}const isRedirect=({statusCode:e,
headers:t})=>[301,302,303,307,308].includes(e)&&t.location!==undefined;const hostOf=e=>e.replace(/^\[|\]$/g,"");
function httpTransport({protocol:e,hostname:t,port:c,pathname:n},u){const l=builtinModule(e.slice(0,-1));
const d=agents.get(e)??new l.Agent({keepAlive:true,timeout:idleSocketTime});agents.set(e,d);const[f,h]=[hostOf(t),
n.replace(/\/$/,"")];return(r,i)=>{const{method:e,body:t}=i;const n={"Cache-Control":"no-cache",
"User-Agent":"tribe-client",...i.headers};const o=l.request({agent:d,host:f,port:c,path:h+r,method:e,headers:n});
let a=e=>o.destroy(e);const s=new Promise((s,e)=>{o.on("error",e);o.on("response",e=>{const t=readResponse(e);t.catch((
)=>undefined);if(!isRedirect(e))return s({read:()=>t});const n=u(r,i);a=n.abort;s(n.head)})});o.end(t);i.onSent();
return{head:s,abort:e=>a(e)}}}function plainAddressOf(e){try{const t=new URL(e);return/^https?:$/.test(t.protocol
)&&!t.username&&!t.password?t:undefined}catch{return undefined}}function dropIdleSockets(e){const t=plainAddressOf(e);
const n=t&&agents.get(t.protocol);if(!t||!n)return;for(const[s,r]of Object.entries(n.freeSockets)){if(!s.startsWith(
`${hostOf(t.hostname)}:${t.port||n.defaultPort}:`))continue;for(const i of[...r])i.destroy()}}function transportTo(e,t){
const n=fetchTransport(e,t);const s=plainAddressOf(e);const r=t||!isNodeJS()||!builtinModule("http")||variable(
"NODE_USE_ENV_PROXY")==="1";if(!s||r)return n;const i=httpTransport(s,n);return(e,t)=>(isFetchPlain()?i:n)(e,t)}
const connectionTime=3e3;const lateTime=5e3;const cutOffTime=1e4;class ConnectionCut extends Error{}const isTurnedAway=(
{status:e,text:t})=>e===503&&/^(draining|joining|refused)|"code":"draining"/.test(t);function checkServes(e){const{
status:t,headers:n,text:s}=e;if(isTurnedAway(e))throw new Error("it does not serve now");const r=n.get("Content-Type"
)?.includes("html")&&!n.has("Cache-Status");if(r&&t!==413)throw new Error(`a web page came back, with status ${t}`);if(
t>=502&&!n.get("Content-Type")?.includes("json")&&!s.startsWith("filling")){throw new Error(
`a proxy answered with status ${t}`)}}const isRefused=({status:e})=>e>=400&&![404,409].includes(e);function lateAnswer(e
,t){const n=after(lateTime,t);return e.then(({read:e})=>e()).catch(()=>undefined).finally(()=>clearTimeout(n))}
const urlsIn=(e="")=>e.split(",").map(e=>e.trim().replace(/\/+$/,"")).filter(e=>e).map(e=>e.includes("://"
)?e:`http://${e}`);const withoutPassword=e=>e.replace(/\/\/.*@/,"//");function connect(t){const f=platformOf(t);const{
warn:u,inBackground:h}=f;const l=makePlaces();let e;let r;checkOptions("createTribe",t,
"url browserUrl token waitUntil fetch");f.onReset(()=>{e=undefined});function allNodes(){if(e)return e;r=(
t.token??variable("TRIBE_TOKEN",t.url===undefined))?.trim();if(r&&/[^ -~]/.test(r)){u(
"TRIBE_TOKEN has a character that no token has, and is not sent");r=undefined}return e=urlsIn(t.url??variable(
"TRIBE_URL",true)).map(e=>({url:e,send:transportTo(e,t.fetch),idle:[],distance:0,failingSince:0,askAgainAt:0,
doubtedUntil:0}))}function browserUrls(){const e=urlsIn(t.browserUrl??variable("TRIBE_BROWSER_URL",t.url===undefined));
return(e.length?e:allNodes().map(e=>e.url)).map(withoutPassword)}function headersOf({body:e,headers:t},n){const s={
"X-Request-Timeout":`${Math.round(n*.8)}ms`};if(r)s.Authorization=`Bearer ${r}`;if(e!==undefined)s["Content-Type"
]="application/json";return Object.assign(s,t)}async function exchange(e,t,n,s){let r=clock();e.idle=e.idle.filter(
e=>r-e<connectionTime);const i=e.idle.pop()===undefined;const o=(!e.failingSince&&s.patience||250)+(i?750:0);
const a=o+e.distance*(i?3:1)+(s.wait??0);const c=()=>new Error(`no answer in ${a} ms`);if(s.signal?.aborted)throw c();
let u;let l=false;function abort(){l=true;u?.abort(c())}let d=abort;function rethrow(e){const t=!l&&!isSignal(e
)&&!isUnconnected(e);throw t?new ConnectionCut("",{cause:e}):e}s.signal?.addEventListener("abort",abort);let f;
let h=false;function onSent(){if(f!==undefined||h)return;r=clock();f=after(a/2,()=>{const e=clock()+a/2;f=after(a/2,(
)=>{f=after(clock()>e+100?o:0,d)})})}try{u=e.send(n,{method:t,headers:headersOf(s,o),body:s.body,onSent:onSent});const{
head:p}=u;const{read:m}=await new Promise((e,t)=>{p.catch(rethrow).then(e,t);d=()=>{t(c());if(s.onGivenUp)s.onGivenUp(
lateAnswer(p,abort));else abort()}});stopTimer(f);f=after(1e4,abort);const y=await m().catch(rethrow);if(
y.status>=500&&!isTurnedAway(y))s.onGivenUp?.(Promise.resolve(undefined));checkServes(y);e.idle.push(clock());
e.distance=Math.max(Math.min(e.distance||500,clock()-r),1);e.failingSince=0;return y}finally{h=true;stopTimer(f);
s.signal?.removeEventListener("abort",abort)}}async function askNow(n,e,s,r){for(let t=true;;t=false){try{
return await exchange(n,e,s,r)}catch(e){if(isSignal(e))throw e;const{message:i}=describe(e);const o=`${withoutPassword(
n.url)}: ${i.replace(/\/\/\S*@/,"//")}`;if(r.signal?.aborted)throw new TribeError(o);n.idle=[];dropIdleSockets(n.url);
const a=e instanceof ConnectionCut;if(a)r.onGivenUp?.(Promise.resolve(undefined));if(t&&a)continue;const c=clock();
n.failingSince||=c;n.askAgainAt=c+Math.min(Math.max(c-n.failingSince,500),1e4);if(!n.distance||/cert/i.test(i))u(
`cannot reach ${o}`,n.url);l.dismiss(n,o);throw new TribeError(o)}}}async function askNode(e,t,n,s){
const r=s.wait?undefined:l.take(e);const i=typeof r==="object"?await r:r;try{return await askNow(e,t,n,s)}finally{i?.()}
}async function ask(e,t,n={}){const s=f.standIn();if(s)return s.answer(e,t,n);if(isBuilding())await fetch("data:,",{
cache:"no-store"});const r=allNodes();if(!r.length)throw new TribeError("TRIBE_URL is not set",0,"no_url");
const i=r.filter(e=>e.failingSince);for(const l of i.filter(e=>e.askAgainAt<clock())){l.askAgainAt=clock()+1e4;h(
askNode(l,"GET","/readyz",{}).catch(()=>undefined))}let o="none did lately";let a;const c=clock();const u=r.filter(
e=>!e.failingSince).sort((e,t)=>Number(e.doubtedUntil>c)-Number(t.doubtedUntil>c));for(const l of[...u,...n.insist?i:[]]
){try{const d=await askNode(l,e,t,n);if(d.status!==503||problemOf(d).code!=="no_quorum")return d;a=d;
l.doubtedUntil=clock()+cutOffTime}catch(e){if(!(e instanceof TribeError))throw e;o=e.message;if(n.signal?.aborted)break}
}if(a)return a;throw new TribeError(`No Tribe node answers (${o})`)}async function askForVerdict(e,t,n){
const s=await ask(e,t,n).catch(e=>{if(isSignal(e)||isNotImitated(e))throw e;return undefined});if(!s||s.status>=500
)return undefined;if(isRefused(s)){const{status:r,code:i,message:o}=problemOf(s);u(`a node refuses ${e} ${t.replace(
/\?.*/,"")}: ${o}`,i+r)}return s}async function tryToAsk(e,t,n){const s=await askForVerdict(e,t,n);return s&&isRefused(s
)?undefined:s}const n=()=>f.standIn()!==undefined||allNodes().length>0;return{...f,ask:ask,askForVerdict:askForVerdict,
tryToAsk:tryToAsk,browserUrls:browserUrls,hasNodes:n}}function problemOf({status:e,text:t}){let n={};try{n=Object(
JSON.parse(t))}catch{}const{title:s="Refused",detail:r="no reason given",code:i="unknown",errors:o=[]}=n;const a=o.map(
e=>`${e.pointer??e.parameter??e.header??""} ${e.detail}`.trim());const c=new TribeError(`${e} ${s}: ${a.join("; ")||r}`,
e,i);if(Array.isArray(n.results))c.ids=n.results.map(e=>e?.id??null);if(typeof n.queue==="string")c.queue=n.queue;
return c}const notImitated=e=>new TribeError(`useTestTribe does not imitate ${e}. Test that against \`tribe dev\`.`,0,
"not_imitated");const answerWith=(e,t={},n={})=>({status:e,headers:new Headers({"Content-Type":"application/json",...n}
),text:JSON.stringify(t)});class Refusal extends Error{answer;constructor(e,t,n,s={}){super(n);this.answer=answerWith(e,
{code:t,detail:n,...s})}}function batchResultOf(e){try{const{status:t,text:n}=e();return{status:t,...JSON.parse(n)}
}catch(e){if(!(e instanceof Refusal))throw e;return{status:e.answer.status,problem:JSON.parse(e.answer.text)}}}
const utf8Of=e=>(new TextEncoder).encode(e);const base64Of=e=>btoa(Array.from(e,e=>String.fromCharCode(e)).join(""));
const hiddenErrorInterval=17e3;const hiddenNamesMax=50;const refreshNamesMax=40;function hiddenWorkOver({hasNodes:n,
onReset:e,warn:s},r){const i=new Set;const o=new Map;e(()=>{i.clear();o.clear()});function admit(e,t){if(!n()
)return false;if(i.size<t)i.add(e);if(i.has(e))return true;s(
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
const n=currentRequest();const s=c.get(n);const{keys:r,results:i}=s&&s.keys.length<batchKeysMax?s:begin(n);
const o=r.push(t)-1;try{const a=(await i)[o];return a?.status===200&&!a.contentEncoding?answerOfHit(a):undefined}catch{
return undefined}}}const leaseField="X-Tribe-Refresh";const storeTime=1e3;const deleteTime=2e3;const invalidateTime=5e3;
const repairTime=15e3;const repairPauseMin=250;const repairPauseMax=2e3;const setTimeMax=6e4;const repairsMax=1e3;
const leaseRepairsMax=500;const repairRequestsMax=8;const nameOfRepair=({path:e,leaseName:t})=>t??e;
const isVerdict=e=>e!==undefined&&e.status!==429;function cacheChangesOver(e){const{askForVerdict:o,tryToAsk:n,
hasNodes:a,inBackground:s,onReset:t,standIn:c,warn:u}=e;const l=new Map;const d=new Map;const f=new Map;let r={dueAt:0};
const i=makePlaces(repairRequestsMax,repairTime);const h=makePlaces(repairRequestsMax,repairTime);let p=0;let m=0;t((
)=>{l.clear();d.forEach(end);stopTimer(r.timer);r={dueAt:0}});const y=e=>e.leaseName?h:i;const w=e=>d.get(nameOfRepair(e
))===e;const g=e=>[...l.get(e)?.sets.values()??[]].some(e=>clock()<e+setTimeMax);const b=(e,t)=>o("DELETE",e,{
patience:e.includes("?")?invalidateTime:deleteTime,insist:true,signal:t});const O=(e,t)=>n("DELETE",`${e}/refresh`,{
headers:{[leaseField]:t},insist:true});async function giveBackByName(e,t,n){const s={headers:{[leaseField]:t},
insist:true,signal:n};const r=await o("GET",`${e}?refresh=1s`,s);const i=r?.headers.get(leaseField);return i?O(e,i):r}
async function change(e,t,n){maybeResume();const s=++m;const r=l.get(e)??{count:0,sets:new Map,succeeded:0};l.set(e,r);
r.count++;if(t){r.sets.set(s,clock());d.get(e)?.endRequest?.()}try{const i=await n();const o=l.get(e)!==r;if(!isVerdict(
i)&&!o&&s>r.succeeded)maybeRepair(e,s);if(!i||i.status>=300)return false;r.succeeded=Math.max(r.succeeded,s);
const a=d.get(e);if(a&&a.failed<s)end(a);return true}finally{r.count--;r.sets.delete(s);if(!r.count&&l.get(e)===r
)l.delete(e)}}function maybeRepair(e,t){if(c()||!a())return;const n=clock();const s={path:e,failed:t,
dueAt:n+repairPauseMin,until:n+repairTime};const r=d.get(e);if(r){s.failed=Math.max(t,r.failed);s.dueAt=Math.min(s.dueAt
,r.dueAt);end(r)}if(!maybeBegin(s,repairsMax)){return u(
`${repairsMax} cache deletions are pending, so further ones are dropped; old values may stay`)}const i=e.split("?")[1];
if(i!==undefined)f.set(e,new URLSearchParams(i).get("prefix")??"")}function maybeBegin(e,t){if(d.size>=t)return false;
d.set(nameOfRepair(e),e);s(run(e));return true}async function run(t){const e=after(repairTime,()=>noteLate(t));const n=(
)=>w(t)&&!t.isLate;try{for(let e=repairPauseMin*2;n();e=Math.min(e*2,repairPauseMax)){await waitUntilDue(t);const s=n(
)&&await Promise.resolve(y(t).take(t)).catch(()=>undefined);if(t.leaseName&&clock()>=t.until)end(t);if(s)await tryOnce(t
).finally(s);t.dueAt=clock()+e}}finally{if(!n())clearTimeout(e)}}function waitUntilDue(t){const e=new Promise(e=>{
t.endPause=e});return within(t.dueAt-clock(),e,()=>undefined)}async function tryOnce(t){const{path:e,leaseName:n}=t;if(
!w(t)||!n&&g(e))return;const s=new AbortController;void new Promise(e=>{t.endRequest=e}).then(()=>s.abort());
const r=n?giveBackByName(e,n,s.signal):b(e,s.signal);if(isVerdict(await r))end(t)}function noteLate(e){if(!w(e
)||e.isLate)return;if(e.leaseName)return end(e);const t=`no node has taken DELETE ${e.path} in ${repairTime/1e3} s`;u(
`${t}; the old value stays if this process ends before one does`,"repair");e.isLate=true;interrupt(e);if(
r.timer===undefined&&clock()>=r.dueAt)planSweep()}function maybeResume(){if(!d.size||clock()<Math.max(r.dueAt,p))return;
p=clock()+repairPauseMin;void sweepLate()}function planSweep(){r={dueAt:clock()+repairPauseMax,timer:letProcessEnd(
after(repairPauseMax,sweepLate))}}async function sweepLate(){for(const t of d.values())if(t.until<=clock())noteLate(t);
stopTimer(r.timer);const e=r={dueAt:0};while(r===e){const n=[...d.values()].filter(e=>e.isLate).slice(0,
repairRequestsMax);e.dueAt=n.length?clock()+repairTime:0;if(!n.length)return;await Promise.allSettled(n.map(tryOnce));
const s=n.filter(w);for(const t of s){d.delete(t.path);d.set(t.path,t)}if(s.length===n.length&&r===e)planSweep()}}
function interrupt(e){e.endRequest?.();e.endPause?.();y(e).dismiss(e,"the repair has ended")}function end(e){if(!w(e)
)return;d.delete(nameOfRepair(e));f.delete(e.path);interrupt(e)}return{put:(e,t,n)=>change(e,true,()=>o("PUT",
`${e}?${t}`,{body:n,patience:storeTime})),remove:e=>change(e,false,()=>b(e)),giveBack:O,mayBeOutdated(t){maybeResume();
if(!d.size)return false;return d.has(`/v1/cache/${segment(t)}`)||[...f.values()].some(e=>`${t}`.startsWith(e))},
giveBackLater(e,t){maybeBegin({path:e,leaseName:t,failed:0,dueAt:clock(),until:clock()+repairTime},leaseRepairsMax)}}}
const loadTimeDefault="20s";const loadTimeMax=6e5;const loadWaitMax=6e4;const fullWaitShare=.9;const slowKeysMax=1e3;
const recentLoadsMax=5;const memoryMax=8e6;const memoryTime=6e4;const batchValueMax=16e3;let loadCount=0;
function cacheOver(e,i){const{tryToAsk:h,inBackground:p,handOverOrFinish:u,hasNodes:o,warn:c}=e;const t=readsOver(e);
const m=cacheChangesOver(e);const r=new Map;let a=0;const l=new Map;const d=new Map;let f=0;e.onReset(hasChanged);
e.invalidationListeners.push(hasChanged);function forget(e){a-=r.get(e)?.text.length??0;r.delete(e)}function remember(e,
t,n){forget(e);r.set(e,{text:t,until:clock()+(o()?Math.min(n,memoryTime):n)});a+=t.length;for(const s of r.keys()){if(
a<=memoryMax)break;forget(s)}}function recall(e){const t=r.get(e);return t&&t.until>clock()?t.text:undefined}
function rememberAnswer(e,{headers:t,text:n}){const s=/ttl=(-?\d+)/.exec(t.get("Cache-Status")??"")?.[1];remember(e,n,
s===undefined?Infinity:Number(s)*1e3)}const y=e=>(r.get(e)?.text.length??0)>batchValueMax?undefined:t(e);
function warnOfOptions(e,t,n){try{checkOptions(e,t,n)}catch(e){c(describe(e).message)}}function readOptions(t,e,n){
warnOfOptions(t,n,t==="set"?"ttl stale tags":"ttl stale tags loadTime");try{const s=inMilliseconds(n.ttl??Infinity,"ttl"
);const r=inMilliseconds(n.stale??0,"stale");if(s<=0)throw new Error(`ttl: ${n.ttl} is over at once`);
const i=inMilliseconds(n.loadTime??loadTimeDefault,"loadTime");if(i<=0||i>loadTimeMax){throw new Error(
`loadTime: expected more than 0 and up to 10 minutes, got ${n.loadTime}`)}const o=[s<Infinity&&`ttl=${spanText(s)}`,
s<Infinity&&r>0&&`stale=${spanText(Math.min(r,3650*864e5))}`,n.tags?.length&&`tags=${[n.tags].flat().map(segment)}`];
return{ttl:s,loadTime:Math.max(i,...d.get(e)??[]),loadTimeMin:i,query:o.filter(e=>e).join("&")}}catch(e){c(
`${t} caches nothing: ${describe(e).message}`);return undefined}}function textOf(e){try{return encode(e,true,c).text
}catch(e){c(`cannot cache this value: ${describe(e).message}`);return undefined}}const w=(e,t)=>m.giveBack(
`/v1/cache/${segment(e)}`,t);async function giveBackUnknown(e,t,n){const s=await Promise.all(n);if(s.every(
e=>e&&e.status<500))return;m.giveBackLater(`/v1/cache/${segment(e)}`,t)}function learnLoadTime(e,t,{loadTimeMin:n}){
const s=Math.min(Math.ceil(2*t),loadTimeMax);const r=[...d.get(e)??[],s].slice(-recentLoadsMax);d.delete(e);if(Math.max(
...r)<=n)return;d.set(e,r);for(const i of d.keys()){if(d.size<=slowKeysMax)break;d.delete(i)}}async function store(e,t,n
,s,r){const i=await h("PUT",`/v1/cache/${segment(e)}?${n.query}`,{body:t,patience:storeTime,headers:{[leaseField]:s}});
if(!i)await w(e,s);if(i?.status===409&&r>=n.loadTime){const o=`its load took ${Math.round(r
)} ms, and had ${n.loadTime} ms`;const a=r<loadTimeMax?"set loadTime":"compute it in a job, and store it with set";c(
`the value of '${e}' was not cached: ${o}; ${a}`,"late value")}}async function loadAndStore(e,t,n,s){const r=f;
const i=clock();let o;try{const c=await t();if(returnedError(c))return()=>c;o=textOf(c);if(o===undefined)return()=>c
}finally{if(s&&o===undefined)await u(w(e,s))}const a=clock()-i;learnLoadTime(e,a,n);if(f===r)remember(e,o,n.ttl);if(s
)await u(store(e,o,n,s,a));return()=>decode(o)}async function replace(e,t,n,s){try{const r=(await loadAndStore(e,t,n,s)
)();const i=returnedError(r);if(i)throw i;if(r!==undefined)return}catch(i){if(!isNotFound(i))throw i}forget(e);await h(
"DELETE",`/v1/cache/${segment(e)}`,{patience:1e3})}async function refresh(e,t,n,s){const r=i.beginLoad(e);try{
await replace(e,t,n,s);r.succeed()}catch(e){r.fail(e);throw e}}async function loadInForeground(e,t){const n=i.beginLoad(
e);const s=await t();if(!returnedError(s))n.succeed();return s}function recallOrLoad(e,t,n){const s=recall(e);if(
s===undefined)return loadAndStore(e,()=>loadInForeground(e,t),n);return Promise.resolve(()=>decode(s))}
async function findOrLoad(n,e,t){if(m.mayBeOutdated(n))return recallOrLoad(n,e,t);const s=[];function onGivenUp(e){
s.push(e);p(e.then(async e=>{const t=e?.headers.get(leaseField);if(t)await w(n,t)}))}const r=`/v1/cache/${segment(n
)}?refresh=${spanText(t.loadTime)}`;const i=`${performance.timeOrigin}-${performance.now()}-${++loadCount}`;const o={[
leaseField]:i};let a=await y(n)??await h("GET",r,{headers:o,onGivenUp:onGivenUp});let c=t.loadTime;while(
c>0&&a?.status===404&&!a.headers.has(leaseField)&&!s.length){const[l,d]=[Math.min(c,loadWaitMax),clock()];a=await h(
"GET",`${r}&wait=${spanText(l)}`,{headers:o,wait:l,onGivenUp:onGivenUp});c=clock()-d>=l*fullWaitShare?c-l:0}if(
!a&&s.length)p(giveBackUnknown(n,i,s));if(!a)return recallOrLoad(n,e,t);const u=a.headers.get(leaseField);if(
a.status===200&&!m.mayBeOutdated(n)){const{text:f}=a;rememberAnswer(n,a);if(u)p(refresh(n,e,t,u));return()=>decode(f)}
return loadAndStore(n,()=>loadInForeground(n,e),t,u)}function share(e,t,n,s=false){const r=l.get(e);const i=(r?.until??0
)-clock();if(r&&i>0&&!isBuilding()){const a=r.found.catch(e=>isSignal(e)?n():Promise.reject(e));return s?a:within(i+10,a
,()=>share(e,t,n,true))}const o=n().finally(()=>{if(l.get(e)?.found===o)l.delete(e)});l.set(e,{found:o,until:clock()+t})
p(o.catch(()=>undefined));return o}function hasChanged(e){f++;for(const t of e===undefined?[...r.keys()]:[e])forget(t);
if(e===undefined)l.clear();else l.delete(e)}async function readIfCurrent(e){if(m.mayBeOutdated(e))return undefined;
const t=await y(e)??await h("GET",`/v1/cache/${segment(e)}`);return m.mayBeOutdated(e)?undefined:t}
async function remove(e,t){const n=await m.remove(e);hasChanged(t);return n||!o()}return{async cacheWithRefresh(e,t,n={}
){if(isAmbiguousKey(e)){warnOfKeys("cacheWithRefresh caches nothing",[e],c);return t()}const s=readOptions(
"cacheWithRefresh",e,n);return s?(await share(e,s.loadTime,()=>findOrLoad(e,t,s)))():t()},async get(e){warnOfKeys("get",
[e],c);const t=await readIfCurrent(e);if(t?.status===200)rememberAnswer(e,t);else if(t)forget(e);
const n=t?.status===200?t.text:recall(e);return n===undefined?null:decode(n)},async set(e,t,n={}){warnOfKeys("set",[e],c
);const s=readOptions("set",e,n);const r=textOf(t);if(!s||r===undefined)return false;const i=await m.put(
`/v1/cache/${segment(e)}`,s.query,r);hasChanged(e);remember(e,r,s.ttl);return i||!o()},del(e){warnOfKeys("del",[e],c);
return remove(`/v1/cache/${segment(e)}`,e)},async invalidate(e){warnOfOptions("invalidate",e,"tag prefix");warnOfKeys(
"invalidate",[e.tag,e.prefix].flat(),c);const t=e.prefix===undefined?[]:[`prefix=${segment(e.prefix)}`];
const n=e.tag===undefined?[t]:[...new Set([e.tag].flat())].map(e=>[`tag=${segment(e)}`,...t]);const s=await Promise.all(
n.map(e=>remove(`/v1/cache?${e.join("&")}`)));return s.every(e=>e)}}}const traceHeaderName="Tribe-Trace";
const traceBytesMax=1e3;const tracerKey=Symbol.for("tribe.tracer");const tracerHome=globalThis;function traceJobs(e){
tracerHome[tracerKey]=e}const fitsTraceHeader=e=>e.length<=traceBytesMax&&!/[^ -~]/.test(e);function traceHeader(){try{
const e=tracerHome[tracerKey]?.context()??{};const{baggage:t,tracestate:n,...s}=e;const r=[e,s].map(e=>JSON.stringify(e)
).find(fitsTraceHeader);return r&&r!=="{}"?{[traceHeaderName]:r}:{}}catch{return{}}}function messagingSpan(e,t,n,s={}){
const r={"messaging.system":"tribe","messaging.operation.name":e,"messaging.operation.type":e,
"messaging.destination.name":n,...s};return{kind:e,name:`${e} ${t}`,attributes:r}}const sendSpanOf=(e,t)=>messagingSpan(
"send",e,t);function processSpanOf(e){const t={"messaging.message.id":e.id,"messaging.message.retry.count":e.attempt-1};
return{...messagingSpan("process",e.type,e.queue,t),from:e.trace}}function guardSpan(n){function ignoreErrors(e){try{e()
}catch{}}return{set:(e,t)=>ignoreErrors(()=>n?.set(e,t)),fail:e=>ignoreErrors(()=>n?.fail(e))}}async function runInSpan(
e,t){const n=tracerHome[tracerKey];let s;const r=e=>s??=t(guardSpan(e));try{if(n)await n.span(e,r)}catch{}return r()}
class StepSpans{open=new Map;failure;async runStep(e,n){if(!tracerHome[tracerKey])return n();let s;let t=()=>undefined;
const r=new Promise(e=>{t=e});const i={kind:"step",name:`step ${e.split(" ")[0]}`,attributes:{}};const o=runInSpan(i,
e=>{s=n();const t=s.catch(e=>{if(!isRetry(e))throw e});return Promise.race([t,r.then(()=>this.failure&&e.fail(
this.failure.error))])}).catch(()=>undefined);this.open.set(o,t);await o;this.open.delete(o);return s}async endAll(e){
this.failure=e;for(const t of this.open.values())t();await Promise.all(this.open.keys())}}
const traceparentForm=/^[\da-f]{2}-([\da-f]{32})-([\da-f]{16})-([\da-f]{2})/;function extractContext(e,t){
const n=e.propagation.extract(e.ROOT_CONTEXT,t);const[,s,r,i]=traceparentForm.exec(t.traceparent??"")??[];if(
!s||e.trace.getSpanContext(n)?.traceId===s)return n;return e.trace.setSpanContext(n,{traceId:s,spanId:r,
traceFlags:parseInt(i,16),isRemote:true,...t.tracestate&&{traceState:e.createTraceState?.(t.tracestate)}})}
function openTelemetryTracer(d){return{context(){const e={};d.propagation.inject(d.context.active(),e);return e},span({
kind:e,name:t,attributes:n,from:s},r){const i=e==="process";const o=!i?d.context.active():s?extractContext(d,s
):d.ROOT_CONTEXT;const a=i?[o,d.context.active()].map(e=>d.trace.getSpanContext(e)):[];const c={
send:d.SpanKind.PRODUCER,process:d.SpanKind.CONSUMER,step:d.SpanKind.INTERNAL};const u=a.filter(Boolean).map(e=>({
context:e}));const l={kind:c[e],attributes:n,links:u,...i&&!s&&{root:true}};return d.trace.getTracer("tribe"
).startActiveSpan(t,l,o,n=>{function fail(e){n.recordException(e??"failed");n.setStatus({code:d.SpanStatusCode.ERROR})}
return r({set:(e,t)=>n.setAttribute(e,t),fail:fail}).catch(e=>{fail(e);throw e}).finally(()=>n.end())})}}}
const sentryErrorStatus=2;function sentryTracer(c){return{context:()=>c.getTraceData(),span({kind:e,name:t,attributes:n,
from:s},r){const i={send:"queue.publish",process:"queue.process",step:"function"}[e];const o=()=>c.startSpan({name:t,
op:i,attributes:n},n=>r({set:(e,t)=>n.setAttribute(e,t),fail:()=>n.setStatus({code:sentryErrorStatus})}));if(
e!=="process")return o();const a=()=>c.continueTrace({sentryTrace:s["sentry-trace"],baggage:s.baggage},o);
return c.withIsolationScope(()=>c.startNewTrace(s?.["sentry-trace"]?a:o))}}}const debounceWaitMax=3e4;
const debounceCallsMax=1e5;class DebounceOrder{lines=new Map;async send(e,t,n){const s=this.lines.get(e);const r=s??{
sentAt:clock(),replaces:[],waiting:[]};this.lines.set(e,r);const i=s?await this.waitIn(e,r,t):{replaces:r.replaces};if(
"error"in i)throw i.error;if("answer"in i)return i.answer;const o=()=>r.replaces===i.replaces;try{const a=await n();
const c={id:a.id,duplicate:true};i.replaces.forEach((e,t)=>e.wake({answer:t?{...c}:a}));return i.replaces.length?c:a
}catch(e){if(!o())throw e;if(isPassing(e))this.failOlderCalls(r,e);else r.waiting=[...i.replaces,...r.waiting];throw e
}finally{if(o())this.wakeNext(e,r)}}async waitIn(e,t,n){const s=()=>t.sentAt+debounceWaitMax-clock();if(
t.waiting.length>=debounceCallsMax&&s()>0){throw new TribeError(
`${debounceCallsMax} calls with this debounce key are already waiting`)}const r=new Promise(e=>{t.waiting.push({
options:n,wake:e})});for(;;){if(s()<=0){const o=`A call with this debounce key had no answer in ${debounceWaitMax} ms`;
this.failOlderCalls(t,new TribeError(o));this.wakeNext(e,t)}const i=await within(s(),r,()=>undefined);if(i)return i}}
failOlderCalls({replaces:e,waiting:t},n){const s=t.at(-1)?.options;let r=t.length-1;while(s!==undefined&&t[r-1
]?.options===s)r--;for(const i of[...e,...t.splice(0,r)])i.wake({error:n})}wakeNext(e,t){const{waiting:n}=t;const s=n[0
]?.options;const r=s===undefined?1:n.findIndex(e=>e.options!==s);t.replaces=n.splice(0,r<0?n.length:r);t.sentAt=clock();
const i=t.replaces.pop();if(i)i.wake({replaces:t.replaces});else this.lines.delete(e)}}const sequenceHeartbeat=5e3;
const timeLeftOf=e=>e.aliveAt+debounceWaitMax-clock();const stalledError=()=>new TribeError(
`A call for this sequence had no answer in ${debounceWaitMax} ms`);function keepPlace(e){if(timeLeftOf(e)<=0
)throw stalledError();e.aliveAt=clock()}function unsentError({error:{message:e,status:t,code:n}}){return new TribeError(
`Not sent, because an earlier call for its sequence has failed: ${e}`,t,n)}class SequenceOrder{lines=new Map;callCount=0
isBusy(e){return this.lineOf(e)!==undefined}async send(e,t){if(!e.length)return t(()=>undefined);const n=new Map(e.map(
e=>[e,this.lineOf(e)]));const s=new Set([...n.values()].flatMap(e=>e?.last??[]));if([...n.values()].some(
e=>e&&e.length>=debounceCallsMax)){throw new TribeError(
`${debounceCallsMax} calls for this sequence are already waiting`)}let r;const i=new Promise(e=>{r=e});const o={
number:++this.callCount,aliveAt:clock(),ended:i};const a=[...n].map(([e,t])=>({key:e,line:this.join(e,t,o)}));let c;try{
if(s.size)c=await this.waitForAll(s,o);if(c)throw unsentError(c);return await t(()=>keepPlace(o))}catch(e){if(isPassing(
e))c??=this.outageOf(e);throw e}finally{for(const{key:u,line:l}of a){l.length--;if(this.lines.get(u)?.last===o
)this.lines.delete(u)}r({outage:c})}}lineOf(e){const t=this.lines.get(e);return t&&timeLeftOf(t.last)>0?t:undefined}
join(e,t,n){const s=t??{last:n,length:0};s.last=n;s.length++;this.lines.set(e,s);return s}async waitForAll(e,t){let n;
for(const s of e){const r=()=>timeLeftOf(s)<=0?{outage:this.outageOf(stalledError())}:undefined;let e;while(!e){
e=await within(Math.min(timeLeftOf(s),sequenceHeartbeat),s.ended,r);keepPlace(t)}if(
e.outage&&t.number<=e.outage.lastCall)n??=e.outage}return n}outageOf(e){return{error:e,lastCall:this.callCount}}}
const batchJobsMax=1e3;const batchBytesMax=3<<20;const batchSettlementsMax=200;const reportLengthMax=128<<10;
function splitIntoBatches(e){const t=[];const n=new Map;for(const s of e){const r=(new TextEncoder).encode(s.text
).length;const i=n.get(s.queue);const o=i&&i.jobs.length<batchJobsMax&&i.bytes+r<=batchBytesMax;if(o&&i.jobs[0
].isTraced===s.isTraced){i.jobs.push(s);i.bytes+=r}else{const a=[s];t.push(a);n.set(s.queue,{jobs:a,bytes:r})}}return t}
function settlerOver(i){const s=[];let r=false;function sendAlone({settlement:{id:e,outcome:t,...n},resolve:s}){
const r=i(`/v1/jobs/${segment(e)}/${t}`,n);s(r);return r.catch(()=>undefined)}async function sendTogether(e){let r;try{(
{results:r}=await i("/v1/jobs/settle",{settlements:e.map(e=>e.settlement)}))}catch(t){if(isPassing(t))return e.forEach(
e=>e.reject(t))}e.forEach((e,t)=>{const{status:n=0,problem:s}=r?.[t]??{};if(n===200)e.resolve();else if(isLeaseOver({
status:n}))e.reject(problemOf({status:n,text:JSON.stringify(s)}));else void sendAlone(e)})}function takeBatch(){let t=0;
const e=s.slice(0,batchSettlementsMax).findIndex(e=>(t+=JSON.stringify(e.settlement).length)>reportLengthMax);
return s.splice(0,e<0?batchSettlementsMax:Math.max(e,1))}async function sendWaiting(){while(s.length){
const e=s.length===1?s.splice(0):takeBatch();await(e.length===1?sendAlone(e[0]):sendTogether(e))}r=false}
return n=>new Promise((e,t)=>{s.push({settlement:n,resolve:e,reject:t});if(!r)void Promise.resolve().then(sendWaiting);
r=true})}const smallValueMax=65536;const isDropped=e=>e?.$tribe==="dropped";const whyDropped=({bytes:e,limit:t,reason:n}
)=>n??`it has ${e} bytes, and the limit is ${t}`;function dropResult(e,t){const n={$tribe:"dropped",...e};t(
`the result of a job is not kept: ${whyDropped(n)}`,`dropped ${n.reason}`);return n}const dropResultFor=(e,t
)=>dropResult({reason:shortened(describe(e).message,200)},t);function storedResultOf(e,t,n){try{const s=plainJSON(e
)??"null";const r=(new TextEncoder).encode(s).length;if(r>t)return dropResult({bytes:r,limit:t},n);reportLosses(e,n);
return JSON.parse(s)}catch(e){return dropResultFor(e,n)}}function guardResult(e){const t=Object(e).result;if(!isDropped(
t))return e;const n={...e};return Object.defineProperties(e,{result:{get(){throw new TribeError(
`The job's result was not kept: ${whyDropped(t)}`,0,"result_dropped")}},toJSON:{value:()=>n}})}function wholeCostOf(e,
t="limit.cost"){if(typeof e==="number"&&e>=0&&e<Infinity)return Math.ceil(e);throw optionError(
`${t} must be a number from 0, and not ${typeof e==="number"?e:typeof e}`)}function withWholeCosts(e){const{limit:t,
onComplete:n,onDead:s}=e;return{...e,...t?.cost!=null&&{limit:{...t,cost:wholeCostOf(t.cost)}},...n&&{
onComplete:withWholeCosts(n)},...s&&{onDead:withWholeCosts(s)}}}const restartTime=2e3;const familyCancelTime=24e4;
const familyRepeatTime=15e3;const listPageSize=200;const typedTag="tribe:typed";const payloadOf=({payload:e,tags:t}
)=>t?.includes(typedTag)?decode(JSON.stringify(e)):e;const nameBytesMax=512;const stepsMax=1e3;const waitEventsMax=16;
const spawnJobsMax=1e3;const listFilters=["queue","type","state","tag","parent","sequence","key","endedAfter",
"endedBefore"];const isJobName=e=>typeof e==="string"&&/^[^\x00-\x1f\x7f-\x9f\ud800-\udfff]+$/u.test(e)&&(
new TextEncoder).encode(e).length<=nameBytesMax;const areEventsOf=(e,t)=>Array.isArray(t)&&t.every(isJobName
)&&t.length>=1&&t.length<=waitEventsMax&&new Set([e,...t]).size===t.length+1;function stepResultOf(e,t,n=t){const{text:s
}=encode(e,true,t,n);return s===undefined?undefined:JSON.parse(s)}
const awaitsUpgrade=e=>e instanceof TribeError&&e.code==="upgrade_pending";function uniqueOf(e){if(
typeof e!=="object"||!e)return{key:e,until:"finished"};const{until:t="finished",...n}=e;if(t==="finished"||t==="started"
)return{...n,until:t};return{...n,until:"window",window:spanText(inMilliseconds(t,"unique.until"))}}function debounceOf(
e){return{...e,for:spanText(inMilliseconds(e.for,"debounce.for")),...e.max!=null&&{max:spanText(inMilliseconds(e.max,
"debounce.max"))}}}const sequenceKeyOf=({sequence:e})=>typeof e==="object"?e?.key:e;function sequenceLineOf(e){
return e.sequence==null?undefined:JSON.stringify([e.queue??"default",sequenceKeyOf(e)])}function refuseSequence(e,t){if(
Object(t).sequence!=null)throw optionError(`${e} cannot have a sequence`)}function jobOf(e,t,n,s){const{delay:r,
unique:i,debounce:o,expiresIn:a,...c}=n;if(c.runAt instanceof Date&&Number.isNaN(+c.runAt))throw optionError(
"runAt is an invalid Date");if((o??c.replace)!=null)refuseSequence("A job with debounce or replace",c);for(const p of[
c.onComplete,c.onDead])refuseSequence("A follow-up",p);const{text:u,hasTypes:l}=encode(t,false,s,refuse);
const d=l||o!=null||c.replace!=null;reportLosses([c.onComplete,c.onDead],s,refuse);const f=[c,c.onComplete,c.onDead
].map(e=>e?.limit?.key);const h=[Object(i).key??i,o?.key,c.replace,sequenceKeyOf(c)];checkKeys(`the job '${e}'`,[...h,f,
c.tags]);return{type:e,payload:t,...withWholeCosts(c),...d&&{payload:JSON.parse(u??"null"),tags:[...c.tags??[],typedTag]
},...r!==undefined&&{delay:spanText(Math.max(inMilliseconds(r,"delay"),0))},...i!==undefined&&{unique:uniqueOf(i)},
...o!=null&&{debounce:debounceOf(o)},...a!=null&&{expiresIn:spanText(inMilliseconds(a,"expiresIn"))}}}
const sentKeyOf=e=>String(e).replace(/[^ -~]+/g,segment).trim();const fillerKeyEnd=".tribe-filler";
const idempotencyHeader=e=>({"Idempotency-Key":sentKeyOf(e||newKey())});const enqueuedOf=({id:e,duplicate:t})=>({id:e,
duplicate:t===true});const stateTimeIn=e=>e.runAt??e.readyAt??e.finishedAt;const isDue=({state:e}
)=>e==="ready"||e==="held";function queryOf(e){const t=Object.entries(e).filter(([,e])=>e!==undefined);
return t.length?`?${t.map(([e,t])=>`${e}=${Boolean(t)}`).join("&")}`:""}function optionsOf(e,t,n){if(
typeof t==="number"||t==null)return{};checkOptions(e,t,n);return t}function retryOptionsOf(e){const{safe:t,...n
}=typeof e==="object"?e??{}:{};const s=typeof e==="object"?n:e;const{force:r,completed:i,from:o}=optionsOf("retryJob",s,
"force completed from");if(t&&r)throw optionError("safe is the opposite of force; leave out safe");if(
o!==undefined&&!isJobName(o))throw optionError("from needs the name of a step");return{force:r??t===false,completed:i,
from:o}}const scheduledJobOf=([e,t,n])=>typeof e==="object"?{...e,...t}:{...n,type:e,payload:t};
async function keepTrying(e,n,{isLasting:s,signal:r}={}){for(let t=100;;t=Math.min(t*2,2e3)){try{return await e()}catch(
e){if(!isPassing(e)||awaitsUpgrade(e)||s?.(e))throw e;if(clock()+t>n||r?.aborted)throw e}await sleep(t*(.5+Math.random(
)/2))}}function jobRequestsOver({ask:o,onReset:e}){const a=new Set;e(()=>a.clear());async function insist(t,e,n,s={}){
const r=e&&{body:JSON.stringify(e)};const i=s.method??(r?"POST":"GET");return keepTrying(async()=>{const e=await o(i,t,{
patience:5e3,...s,...r,insist:true});if(e.status>=300)throw problemOf(e);return JSON.parse(e.text||"{}")},n,s)}
const c=e=>a.has(e);async function askQueue(t,e,n,s,r=false){try{const i=await insist(e,n,clock()+(c(t
)&&!r?0:restartTime),s);a.delete(t);return i}catch(e){if(isPassing(e)&&!awaitsUpgrade(e))a.add(t);throw e}}return{
insist:insist,askQueue:askQueue,hasOutage:c}}function jobsOver({warn:p,standIn:m},{insist:y,askQueue:u,hasOutage:a}){
const r=(e,t,n)=>y(e,t,clock()+restartTime,n).catch(e=>{if(e instanceof TribeError&&[404,409].includes(e.status)
)return null;throw e});const l=(e,t,n,s=0)=>r(`/v1/jobs/${segment(e)}${t}`,n,{wait:s});const s=async e=>e?l(e,""):null;
const w=(e,t="default")=>`/v1/queues/${segment(t)}/schedules/${segment(e)}`;const c=new DebounceOrder;
const d=new SequenceOrder;function post(e,t,n,s,r){const{idempotencyKey:i,trace:o}=s;const a=`${e}${i?"":"?keyFor=10m"}`
const c={...idempotencyHeader(i),...o};return u(t,a,n,{headers:c},r)}async function add(e,t,n,s){return enqueuedOf(
await post("/v1/jobs",e,t,n,s))}function prepare({type:e,payload:t,idempotencyKey:n,trace:s,...r},i){
const o=JSON.stringify(jobOf(e,t,r,p));checkKeys(`the job '${e}'`,[n]);const a=r.queue??"default";return{index:i,type:e,
queue:a,text:o,idempotencyKey:n,isTraced:s!==false,line:sequenceLineOf(r)}}function addBatch(e){const{type:t,queue:n,
idempotencyKey:s,isTraced:r}=e[0];const i=e.map(e=>JSON.parse(e.text));const o=e.some(e=>e.idempotencyKey)&&e.map(
e=>sentKeyOf(e.idempotencyKey||newKey()+fillerKeyEnd));return runInSpan(sendSpanOf(t,n),async()=>{const e={
idempotencyKey:s,trace:r?traceHeader():{}};if(i.length===1)return[await add(n,i[0],e)];const{results:t}=o?await u(n,
"/v1/jobs/batch",{jobs:i,keys:o},{headers:e.trace}):await post("/v1/jobs/batch",n,{jobs:i},e);return t.map(enqueuedOf)})
}function addDebounced(e,t,n){const s=JSON.parse(JSON.stringify(t));const r=JSON.stringify([e,s.type,
s.debounce?.key??s.replace]);const i=n.idempotencyKey?undefined:JSON.stringify({...s,payload:undefined});const o=!a(e);
return c.send(r,i,()=>add(e,s,n,o))}async function listPage(e){const t=await y(`/v1/jobs?${e}`,undefined,clock(
)+restartTime);if(!t.missing?.length)return t;throw new TribeError(
"listJobs would miss some jobs, because their partition does not answer",503,"no_quorum")}async function cancelFamily(e,
t){let n;const s=()=>clock()>(n??=clock())+familyRepeatTime;const r=`/v1/jobs/${segment(e)}/cancel${queryOf({
children:true,force:t})}`;const i=await y(r,{},Infinity,{wait:familyCancelTime,isLasting:s}).catch(e=>{if(
e?.status===404)return null;throw e});return i!==null&&(i.state==="cancelled"||i.cancelledChildren>0)}
async function cancel(e,t,n){if(t&&(await s(e))?.children)return cancelFamily(e,n);return await l(e,`/cancel${queryOf({
children:t?undefined:false,force:n})}`,{})!==null}async function hasGoneOn(e,t){const n=await s(e);if(
!n||n.state===t.state&&stateTimeIn(n)===stateTimeIn(t))return false;return!n.expired&&!n.replaced&&!(isDue(n)&&n.startBy
)}async function*stepThroughTagged(e,{tag:t,queue:n},s,r=""){const i=`/v1/jobs/${e}?tag=${segment(t
)}${n?`&queue=${segment(n)}`:""}${r}`;let o=false;for(let e="";e!=null;){const a=await y(i+(e&&`&cursor=${segment(e)}`),
s,clock()+restartTime);yield a;o||=a.missing?.length>0;e=a.next}if(o)throw new TribeError(
`Some queues could not be searched for the tag '${t}'`,503,"no_quorum")}async function notifyTagged(e,t){const n=[];
for await(const r of stepThroughTagged("notify",e,t))n.push(r);const s=n.some(e=>e.unfinished>0);return n.some(e=>(
s?e.notified:e.notifiedFinished)>0)}return{async enqueue(e,t,{idempotencyKey:s,trace:r,...n}={}){const i=jobOf(e,t,n,p);
checkKeys(`the job '${e}'`,[s]);const o=n.queue??"default";const a=(n.debounce??n.replace)!=null&&!m()?addDebounced:add;
const c=n=>runInSpan(sendSpanOf(e,o),async e=>{const t=await a(o,n,{idempotencyKey:s,trace:r===false?{}:traceHeader()});
e.set("messaging.message.id",t.id);return t});const u=sequenceLineOf(n);if(!u||m()&&!d.isBusy(u))return c(i);
const l=JSON.parse(JSON.stringify(i));return d.send([u],()=>c(l))},async enqueueMany(e){const r=[...e].map(prepare);
const i=[];let o=[];await d.send(r.flatMap(e=>e.line??[]),async e=>{for(const t of splitIntoBatches(r)){e();
const n=await addBatch(o=t);o.forEach(({index:e},t)=>{i[e]=n[t]})}}).catch(n=>{if(!(n instanceof TribeError))throw n;
const s=r.map(({index:e})=>i[e]?.id??null);o.forEach(({index:e},t)=>{s[e]??=n.ids?.[t]??null});throw Object.assign(n,{
ids:s})});return i},async schedule(e,t,...n){const{type:s,payload:r,queue:i,timeZone:o,misfire:a,overlap:c,
alsoInOtherQueues:u,...l}=scheduledJobOf(n);checkKeys("schedule",[e]);refuseSequence("The job of a schedule",l);
const d={cron:t,timeZone:o,misfire:a,overlap:c,job:jobOf(s,r,l,p)};const f=w(e,i)+queryOf({
alsoInOtherQueues:u||undefined});const{next:h}=await y(f,d,clock()+restartTime,{method:"PUT"});return m()?{get next(){
throw notImitated("the ticks of a schedule")}}:{next:h}},async unschedule(e,t){const{queue:n}=optionsOf("unschedule",t,
"queue");return await r(w(e,n),undefined,{method:"DELETE"})!==null},async getJob(e,t){const n=Math.max(inMilliseconds(
optionsOf("getJob",t,"wait").wait??0,"wait"),0);const s=e?await l(e,n?`?wait=${spanText(n)}`:"",undefined,n):null;
return s&&guardResult({...s,payload:payloadOf(s)})},async*listJobs(e={}){if(typeof e!=="object"||!e||Object.keys(e
).some(e=>!listFilters.includes(e))){throw optionError(`listJobs takes an object with any of ${listFilters.join(", ")}`)
}const t=Object.entries(e).filter(([,e])=>e!==undefined);const n=[...t,["with","lastError,payload,result"],["limit",
listPageSize]].map(([e,t])=>`${e}=${segment(t instanceof Date?t.toJSON():t)}`).join("&");
const s=e.state?new Set:undefined;for(let e="";e!=null;){const{items:r,next:i}=await listPage(n+(e&&`&cursor=${segment(e
)}`));for(const o of r){if(s?.has(o.id))continue;s?.add(o.id);yield guardResult({...o,payload:payloadOf(o)})}e=i}},
async cancelJob(e,t){const{children:n,force:s}=optionsOf("cancelJob",t,"children force");return cancel(e,n??true,
s||undefined)},async cancelJobs(e){if(!isJobName(e?.tag))throw optionError("cancelJobs needs a tag");checkOptions(
"cancelJobs",e,"tag queue children");if(e.queue!==undefined&&!isJobName(e.queue)){throw optionError(
"The queue of cancelJobs needs a name of 1 to 512 bytes without control characters")}checkKeys("cancelJobs",[e.tag]);
let t=0;for await(const n of stepThroughTagged("cancel",e,{},e.children??true?"":"&children=false")){t+=n.jobs;for(
const s of n.parents)await cancelFamily(s)}return t},async retryJob(t,e){const{force:n,completed:s,from:r
}=retryOptionsOf(e);const i=t?await l(t,""):null;if(!i||i.state==="leased"||i.behind)return false;if(
r!==undefined&&i.state==="completed"&&!n&&!s)return false;const o={if:{state:i.state,at:stateTimeIn(i)},from:r};
const a=queryOf({force:n||undefined,completed:s||undefined});const c=`/v1/jobs/${segment(t)}/retry${a}`;return y(c,o,
clock()+restartTime).then(()=>true,e=>{if(!(e instanceof TribeError&&[404,409].includes(e.status)))throw e;if(
e.status===404||e.code==="job_spared")return false;return hasGoneOn(t,i)})},async notifyJob(e,t,n){const s={name:t,
result:stepResultOf(n,p,refuse)};if(typeof e==="string")return e!==""&&(await l(e,"/notify",s))?.state==="notified";if(
!isJobName(e?.tag))throw optionError("notifyJob needs a job's id, or { tag }");checkOptions("notifyJob",e,"tag queue");
checkKeys("notifyJob",[e.tag]);return notifyTagged(e,s)}}}const newKey=()=>`${Date.now().toString(36)}-${randomName()}`;
function checkEdit(e,t){if(!isJobName(e))throw optionError("editJob needs a job's id");checkOptions("editJob",t??{},
"payload step result if");const n=t?.step===undefined?t?.payload!==undefined&&!("result"in t):!("payload"in t);if(!n
)throw optionError("editJob takes { payload }, { step, result } or { step }");if("result"in t&&t.result===undefined){
throw optionError("The result of editJob is undefined; pass null, or leave it out to forget the step")}}
function editedPayloadOf(e,t,n){const{text:s="null",hasTypes:r}=encode(e,false,n,refuse);if(t.includes(typedTag)
)return JSON.parse(s);if(r)throw optionError(
"This job has a payload of plain JSON, so it cannot get a bigint, Map or Set");return decode(s)}function shownPart(e,t){
if(e.step===undefined)return{payload:payloadOf({payload:e.payload,tags:t})};return{...e,step:e.step,..."result"in e&&{
result:decode(JSON.stringify(e.result))}}}function editsOver({warn:l,standIn:d},{insist:s}){const f=(e,t,n)=>s(
`/v1/jobs/${segment(e)}${t}`,n,clock()+restartTime);async function readState(e,n){const{edits:t=0,tags:s=[],payload:r
}=await f(e,"");if(n===undefined)return{edits:t,tags:s,part:{payload:r}};const{steps:i}=await f(e,"/steps");
const o=i.find(({name:e,state:t})=>e===n&&t==="done");return{edits:t,tags:s,part:{step:n,...o&&{result:o.result??null}}}
}async function wasApplied(e,t,n,s){if(!(e instanceof TribeError&&[404,409].includes(e.status)))return false;
const r=await readState(t,s.step);const i=[r.part,{payload:Object(r.part.payload).payload}].map(e=>JSON.stringify(e));
return r.edits===n.edits+1&&i.includes(JSON.stringify(s))}return async function editJob(t,e){const{payload:n,step:s,
result:r}=e??{};checkEdit(t,e);if(d())throw notImitated("editJob");const i=await readState(t,s);const o=s===undefined?{
payload:editedPayloadOf(n,i.tags,l)}:{step:s,...r!==undefined&&{result:stepResultOf(r,l,refuse)??null}};
const a=e.if??i.edits;const{edits:c,old:u}=await f(t,"/edit",{...o,if:a}).catch(async e=>{if(
a!==i.edits||!await wasApplied(e,t,i,o))throw e;return{edits:a+1,old:i.part}});return{edits:c,old:shownPart(u,i.tags)}}}
function limitPathOf(e,t,n){if(![t,n].every(e=>isJobName(e)&&e!=="."&&e!=="..")){throw optionError(
`${e} needs a queue and a key of 1 to 512 bytes without control characters, and not . or ..`)}
return`/v1/queues/${segment(t)}/limits/${segment(n)}`}function limitsOver({insist:i}){return{async getLimit(e,t){
return i(limitPathOf("getLimit",e,t),undefined,clock()+restartTime).catch(e=>{if(e?.status===404)return null;throw e})},
async setLimit(e,t,n){const s=limitPathOf("setLimit",e,t);if(typeof n!=="object")throw optionError(
"setLimit takes { concurrency, rate, paused }, or null");checkOptions("setLimit",n,"concurrency rate paused");
const r=Object.values(n??{}).some(Boolean);if(r)checkKeys("setLimit",[t]);await i(s,n??undefined,clock()+restartTime,{
method:n?"PUT":"DELETE"}).catch(e=>{if(e?.status!==404||r)throw e})}}}const keyOptions=["unique","debounce","replace",
"sequence","limit","idempotencyKey"];const sharedOptions=`delay priority maxAttempts backoff tags ${keyOptions.join(" "
)} expiresIn timeout onComplete `+"onDead trace";
const handlerOptions="concurrency lease timeout isFailure keepResult waitsForBreakers onError";const schemaIssuesMax=5;
const withoutUndefined=e=>Object.fromEntries(Object.entries(e).filter(([,e])=>e!==undefined));function mapKeys(e,t){
const n={...e};for(const s of keyOptions){const r=n[s];if(r==null)continue;n[s]=typeof r==="object"?{...r,key:t(r.key,s)
}:t(r,s)}if(Array.isArray(n.tags))n.tags=n.tags.map(e=>t(e,"tags"));return n}function checkDefinition(n,e){checkOptions(
"defineJob",e,`queue schema ${sharedOptions}`);if(!isJobName(n)||!isJobName(e.queue??"default")){throw optionError(
"A job's type and queue need names of 1 to 512 bytes without control characters")}if(
e.schema!==undefined&&typeof e.schema?.["~standard"]?.validate!=="function"){throw optionError(
`The schema of the job '${n}' is not a Standard Schema`)}mapKeys(e,(e,t)=>{if(
typeof e==="function"||t!=="idempotencyKey"&&!/\{[\w.]+\}/.test(String(e)))return;throw optionError(
`${t} of the job '${n}' would be '${e}' for every payload; pass a function of it`)})}function checkedKey(e,t,n){if(
typeof e!=="string"||!e)throw optionError(`${n} must give a string that is not empty`);if(/\bundefined\b/.test(e
)&&!plainJSON(t)?.includes("undefined")){throw optionError(
`${n} gave a text with 'undefined' in it; does the payload lack a field?`)}return e}function optionsFor(n,s,e,t){const{
tags:r=[],...i}=withoutUndefined(t);const o=(e,t)=>checkedKey(e,s,`The function for ${t} of the job '${n}'`);
const a=mapKeys({...e,...i},(e,t)=>typeof e==="function"?o(e(s),t):e);if(typeof a.limit?.cost==="function"){
a.limit.cost=wholeCostOf(a.limit.cost(s),`The cost of the job '${n}'`)}const c=typeof a.tags==="function"?[a.tags(s)
].flat().map(e=>o(e,"tags")):a.tags??[];const u=[...new Set([c,r].flat())];return withoutUndefined({...a,
tags:u.length?u:undefined})}function issueText({message:e,path:t=[]}){const n=t.map(e=>String(
typeof e==="object"?e.key:e)).join(".");return shortened(n?`${n}: ${e}`:e,200)}function validated(e,t,n){const s=t[
"~standard"].validate(n);if(typeof s.then==="function"){s.then(undefined,()=>undefined);throw optionError(
`The schema of the job '${e}' is asynchronous; do such checks in the handler`)}if(!s.issues)return s.value;
const r=s.issues.slice(0,schemaIssuesMax).map(issueText).join("; ");throw new TribeError(
`The payload of the job '${e}' does not fit its schema: ${r}`,422,"invalid_payload")}const asArrived=e=>decode(encode(e,
false,()=>undefined,refuse).text??"null");function definitionsOver(o){return(i,e={})=>{checkDefinition(i,e);const{
schema:s,queue:r="default",...n}=e;function prepare(e,t={}){checkOptions(`the job '${i}'`,t,`runAt ${sharedOptions}`);
if(s)validated(i,s,asArrived(e));return{type:i,payload:e,queue:r,...optionsFor(i,e,n,t)}}return{type:i,queue:r,
prepare:prepare,async enqueue(e,t){const{type:n,payload:s,...r}=prepare(e,t);return o(i,e,r)},handle(n,e={}){
checkOptions("handle",e,handlerOptions);if(typeof n!=="function")throw optionError(
`The handler of the job '${i}' is not a function`);const t=(e,t)=>n(s?validated(i,s,e):e,t);return{type:i,queue:r,run:t,
options:withoutUndefined(e)}}}}}function checkHandlers(e,n){if(!Array.isArray(n)||n.some(e=>typeof e?.run!=="function")
){throw optionError(`${e} takes a list of handlers, such as [mail.handle(send)]`)}const t=n.find((e,t)=>findHandler(
n.slice(0,t),e));if(t)throw optionError(`${e} has two handlers for '${t.type}' in the queue '${t.queue}'`)}
function listHandlers(e,t){if(!Array.isArray(t))return Object.entries(t).map(([e,t])=>({type:e,run:t,options:{}}));
checkHandlers(e,t);return t}const findHandler=(e,n)=>e.find(({type:e,queue:t=n.queue})=>e===n.type&&t===n.queue);
const jobContextKey=Symbol.for("tribe.runningJobs");const jobContextHome=globalThis;function newStorage(){
const e=Object(globalThis).AsyncLocalStorage??builtinModule("async_hooks")?.AsyncLocalStorage;return e&&new e}
function currentJob(){return jobContextHome[jobContextKey]?.storage?.getStore()?.job}function mayBeInJob(){const{
storage:e,running:t}=jobContextHome[jobContextKey]??{};return Boolean(t?.size)&&(!e||e.getStore()!==undefined)}
function countGuardedCall(){const e=jobContextHome[jobContextKey];const t=e?.storage?.getStore();const n=t?.job?[t
]:mayBeInJob()?[...e.running]:[];for(const s of n)s.guardedCalls++;return()=>{for(const e of n)e.guardedCalls--}}
async function runAsJob(e,t){const n=jobContextHome[jobContextKey]??={storage:newStorage(),running:new Set};
n.running.add(e);try{return await(n.storage?n.storage.run(e,t):t())}finally{n.running.delete(e);e.job=undefined}}
const logBytesMax=64<<10;const linePartBytesMax=4<<10;const lineOverheadBytes=16;const fieldsDepthMax=32;
const logLevels=["debug","info","warning","error"];const byteCountOf=(e="")=>/[^\x00-\x7f]/.test(e)?(new TextEncoder
).encode(e).length:e.length;const lineBytesOf=(e,t,n)=>lineOverheadBytes+byteCountOf(e)+byteCountOf(t)+byteCountOf(n);
function lineTextOf(e){const t=shortened(e,linePartBytesMax);if(t.length===e.length&&byteCountOf(t)<=linePartBytesMax
)return t;return(new TextDecoder).decode((new TextEncoder).encode(t).subarray(0,linePartBytesMax),{stream:true})}
function lineFieldsOf(e){try{const t=JSON.stringify(e,(e,t)=>typeof t==="bigint"||t instanceof Error?`${t}`:t);
const n=/\\ud[89a-f]/.test(t);if(n||byteCountOf(t)>linePartBytesMax)return undefined;
return t.length>2*fieldsDepthMax&&isDeeperThan(fieldsDepthMax,JSON.parse(t))?undefined:t}catch{return undefined}}
function bufferedLineOf(e,t,n,s){const r=lineTextOf(e);const i=t==null?undefined:lineFieldsOf(t);
const o=r.length<e.length||t!=null&&i===undefined;return{time:Date.now(),level:logLevels.includes(n)?n:"info",text:r,
fields:i,bytes:lineBytesOf(r,i,s),...s&&{step:s},...o&&{cut:true}}}const sentLineOf=({time:e,fields:t,bytes:n,...s})=>({
time:new Date(e).toISOString(),...s,...t&&{fields:JSON.parse(t)}});let stepStorage;class RunLog{onWaiting=()=>undefined;
isOpen;lines=new Map;first=0;firstUnsent=0;bytes=0;since=0;replaysLeft=0;workingSteps=new Set;constructor(e){
this.isOpen=e}add=(e,t,n="info")=>{if(!this.isOpen)return;let s;try{s=bufferedLineOf(String(e),t,n,this.currentStep())
}catch{return}const r=!this.lines.size;this.lines.set(this.first+this.lines.size,s);this.bytes+=s.bytes;while(
this.bytes>logBytesMax)this.dropFirst();if(!r)return;this.since=clock();this.onWaiting()};get waitingSince(){
return this.lines.size&&!this.replaysLeft?this.since:Infinity}member(){if(!this.lines.size)return{};
this.firstUnsent=this.first+this.lines.size;return{log:{from:this.first,lines:[...this.lines.values()].map(sentLineOf)}}
}confirm({log:e}){if(!e)return;while(this.first<e.from+e.lines.length)this.dropFirst();this.since=clock()}close(){
this.isOpen=false}expectReplays(e){this.replaysLeft=e;this.onWaiting()}noteReplay(){if(!this.replaysLeft)return;
this.replaysLeft--;this.lines.clear();this.bytes=0;this.first=this.firstUnsent}async runStep(e,t){
const n=this.isOpen?stepStorage??=newStorage():undefined;this.workingSteps.add(e);try{return await(n?n.run({log:this,
name:e},t):t())}finally{this.workingSteps.delete(e)}}currentStep(){if(!stepStorage)return this.workingSteps.size===1?[
...this.workingSteps][0]:undefined;const e=stepStorage.getStore();return e?.log===this&&this.workingSteps.has(e.name
)?e.name:undefined}dropFirst(){this.bytes-=this.lines.get(this.first).bytes;this.lines.delete(this.first++)}}
function logsOver({insist:s}){return async function getJobLog(e,t={}){checkOptions("getJobLog",t,"from");if(!e
)return null;const n=`/v1/jobs/${segment(e)}/log?from=${segment(`${t.from??0}`)}`;return s(n,undefined,clock(
)+restartTime).catch(e=>{if(e?.status===404)return null;throw e})}}const bytesOf=e=>Uint8Array.from(atob(e),
e=>e.charCodeAt(0));function sha256(e,t){const n=e.length+t.length;const s=new Uint8Array(Math.ceil((n+9)/64)*64);s.set(
e);s.set(t,e.length);s[n]=128;const l=new DataView(s.buffer);l.setUint32(s.length-8,n/2**29);l.setUint32(s.length-4,n*8)
const r=[];for(let t=2;r.length<64;t++)if(r.every(e=>t%e))r.push(t);const d=Int32Array.from(r,e=>Math.cbrt(e)%1*2**32);
const f=Int32Array.from(r.slice(0,8),e=>Math.sqrt(e)%1*2**32);const h=(e,t)=>e>>>t|e<<32-t;const p=new Int32Array(64);
for(let u=0;u<s.length;u+=64){for(let e=0;e<16;e++)p[e]=l.getInt32(u+4*e);for(let e=16;e<64;e++){const m=p[e-15],y=p[e-2
];p[e]=p[e-16]+(h(m,7)^h(m,18)^m>>>3)+p[e-7]+(h(y,17)^h(y,19)^y>>>10)}let[t=0,n=0,s=0,r=0,i=0,o=0,a=0,c=0]=Array.from(f)
for(let e=0;e<64;e++){const w=c+(h(i,6)^h(i,11)^h(i,25))+(i&o^~i&a)+d[e]+p[e];const g=(h(t,2)^h(t,13)^h(t,22))+(
t&n^t&s^n&s);c=a;a=o;o=i;i=r+w|0;r=s;s=n;n=t;t=w+g|0}f.set([t,n,s,r,i,o,a,c].map((e,t)=>e+f[t]))}return new Uint8Array(
32).map((e,t)=>f[t>>2]>>>24-t%4*8)}function sha256Hex(e){const t=(new TextEncoder).encode(e);const n=sha256(t.subarray(0
,64),t.subarray(64));return Array.from(n,e=>e.toString(16).padStart(2,"0")).join("")}function hmacOf(e,t){
const n=new Uint8Array(64);n.set(e.length>64?sha256(e.subarray(0,64),e.subarray(64)):e);return sha256(n.map(e=>e^92),
sha256(n.map(e=>e^54),t))}function isHMAC(s,e,t){const n=hmacOf(e,t);return e.length>0&&!n.reduce((e,t,n)=>e|t^s[n],0)}
async function isSigned(t,e,n){const[s,r,i]=["id","timestamp","signature"].map(e=>t.get(`webhook-${e}`)??"");if(!(
Math.abs(Date.now()/1e3-+r)<300))return false;const o=(new TextEncoder).encode(`${s}.${r}.${e}`);
const a=globals.crypto?.subtle;for(const[,c]of n.matchAll(/whsec_([\w+/=]+)/g)){const u=bytesOf(c);
const l=await a?.importKey("raw",u,{name:"HMAC",hash:"SHA-256"},false,["verify"]);for(const[,d]of i.matchAll(
/v1,([a-z\d+/]{43}=)/gi)){const f=bytesOf(d);if(l?await a.verify("HMAC",l,f,o):isHMAC(f,u,o))return true}}return false}
const reactionTicks=200;class StepOrder{lastSave=Promise.resolve();turns=[];replayEnd;afterOtherSaves(e){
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
const failureMark="$tribe.failure";const graceTime=2e4;const stopped=Symbol("stopped");const stepLabel=(e,t
)=>`${e?"wait":"step"} '${t}'`;const resultOf=({result:e})=>e===undefined?undefined:decode(JSON.stringify(e));
const wasReached=({state:e,runAt:t})=>e!=="notified"||t!==undefined;function deadlineOf(e){
const t=e instanceof Date?+e:timeOf(e);if(!Number.isNaN(t))return{runAt:new Date(t).toISOString()};return{
delay:spanText(Math.max(inMilliseconds(e,"until"),0))}}class Run{step={run:(t,n)=>this.begin(false,t,e=>this.runStep(t,e
,n)),try:(t,n,s)=>this.begin(false,t,e=>this.tryStep(t,e,n,s)),sleep:(t,n)=>this.begin(true,t,async e=>{await this.wait(
t,e,n)}),waitFor:(t,n)=>this.begin(true,t,e=>this.waitFor(t,e,n)),waitForAny:(t,n,s)=>this.begin(true,t,
e=>this.waitForAny(t,e,s,n)),spawn:(t,n)=>this.begin(false,t,e=>this.spawn(t,e,n)),join:(t,n)=>this.begin(true,t,
e=>this.join(t,e,n))};settings;order=new StepOrder;end;stored;newCount=0;usedLabels=new Set;open=new Map;sources=new Map
maySaveFailures=true;hasLostTrack=false;wasSignalRead=false;isPostingWait=false;stop;noteStall=()=>undefined;
stalled=new Promise(e=>{this.noteStall=e});constructor(e){this.settings=e;this.end=new RunEnd(e)}get hasSaved(){
return this.end.hasSaved}get attempt(){return this.end.hasSaved?1:this.settings.attempt}followInTime(e){const{timeout:t,
controller:n}=this.settings;return limited(t,n,()=>this.follow(e)).catch(e=>this.timeOut(e))}async follow(e){const t=(
async()=>e())().catch(e=>{this.fail(e,true)});const n=await Promise.race([t,this.stalled]);while(this.open.size){
const s=Promise.allSettled(this.open.keys());if(!await Promise.race([s,this.stalled.then(()=>within(graceTime,s,(
)=>undefined))]))break}return this.stop??={word:"complete",result:n}}readSignal(){this.wasSignalRead=true;
return this.settings.controller.signal}checkNotCutShort(){const{signal:e}=this.settings.controller;if(
this.wasSignalRead&&e.aborted)throw e.reason}noteLeaseEnd(){if(!this.isPostingWait&&this.stop?.word!=="wait"
)this.settings.controller.abort()}timeOut(e){const[t,...n]=this.end.workingLabels;if(t)this.sources.set(e,
n.length?`${t} and ${n.length} more`:t);this.maySaveFailures=false;return this.fail(e)}describe(e){const t=describe(e);
const n=this.sources.get(e);return!n||t.message.includes(n)?t:{...t,message:`${t.message} (in the ${n})`}}fail(e,t=false
){const{stop:n}=this;const s=isDiscard(e)||t&&isRetry(e);if(n?.word==="wait"||n?.word==="fail"&&(isDiscard(n.error)||!s)
)return n;return this.stop={word:"fail",error:e}}begin(t,n,e){const s=(async()=>e(this.admit(t,n)))();this.open.set(s,t)
const r=s.then(e=>{this.open.delete(s);return e},e=>{this.open.delete(s);if(e!==stopped){if(isJobName(n
)&&!this.sources.has(e))this.sources.set(e,stepLabel(t,n));this.fail(e);throw e}this.noteStall();return new Promise((
)=>undefined)});r.catch(()=>undefined);return r}admit(t,e){this.checkGoesOn();const n=stepLabel(t,e);if(!isJobName(e)
)this.discard(`The ${shortened(n,80)} needs a name of 1 to 512 bytes without control characters`);if(
this.usedLabels.has(n))this.discard(`The ${n} is used twice; give each its own name`);if([...this.open.values()].some(
e=>t||e)){this.discard(`The ${n} overlaps another; a wait cannot be beside or inside a step`)}this.usedLabels.add(n);
return n}async runStep(e,t,n){const{value:s,failure:r}=await this.settle(e,t,n);if(r)this.discard(
`The ${t} has a saved failure, which only step.try can return: ${r.message}`);return s}tryStep(e,t,n,s){this.orDiscard(
`The ${t} has an invalid option`,()=>checkOptions("step.try",s??{},"attempts"));const{
attempts:r=this.settings.maxAttempts}=s??{};if(!(r>=1&&Math.floor(r)===r)){this.discard(
`The ${t} needs a whole number of attempts, at least 1`)}return this.settle(e,t,n,r)}async settle(e,t,n,s){
const r=await this.once(t,()=>this.perform(e,t,n,s));return r?.[failureMark]?{failure:r[failureMark]}:{value:r}}spawn(s,
r,i){return this.once(r,async()=>{const e=typeof i==="function"?await this.listChildren(s,i):i;if(!Array.isArray(e
)||e.length>spawnJobsMax){this.discard(`The ${r} needs a list of up to ${spawnJobsMax} jobs; spawn more in pages`)}
const t=({type:e,payload:t,...n})=>{refuseSequence("A child",n);return jobOf(e,t,n,this.settings.warn)};
const n=this.orDiscard(`The ${r} has an invalid job`,()=>e.map(t));return this.store("children",r,{name:s,jobs:n})})}
async listChildren(e,t){const n=await this.settings.log.runStep(e,t);const s=jobErrorOf(n);if(s)throw s;
this.checkNotCutShort();return n}async once(e,t){const n=await this.find(e);const s=n??await this.start(e,t);
await this.order.turnOf(n?.place);if(n)this.settings.log.noteReplay();return resultOf(s)}async start(e,t){
await this.order.afterReplay();this.settings.log.expectReplays(0);const n=this.end.maybePause();if(n)await n;
this.checkGoesOn();if(!this.end.isReached)return this.end.track(e,t);this.stop={word:"release"};throw stopped}
async perform(n,t,s,r){const i=r?this.settings.beginTry(n):undefined;let e;try{e=await this.settings.spans.runStep(n,
async()=>{const e=await this.settings.log.runStep(n,()=>s(`${this.settings.id}:${segment(n)}`));const t=jobErrorOf(e);
if(t)throw t;return e})}catch(e){if(r&&this.isFinalFailure(e,r))return this.saveFailure(n,t,e,i);throw e}
this.checkNotCutShort();i?.succeed();if(e?.[failureMark])this.discard(
`The result of the ${t} has the reserved member '${failureMark}'`);return this.save(n,t,e)}isFinalFailure(e,t){const{
maxAttempts:n,controller:s,waitsForBreakers:r}=this.settings;if(!this.maySaveFailures||s.signal.aborted)return false;if(
isSignal(e)||isNotImitated(e)||r&&isBreakerOpen(e))return false;return isDiscard(e)||this.attempt>=Math.min(t,n)}
async saveFailure(e,t,n,s){const{detail:r,...i}=describe(n);const o=await this.save(e,t,{[failureMark]:i},()=>{if(
!isDiscard(n)&&blameOf(n)!=="visitor")s.fail(n);this.settings.onSavedFailure(n)});if(
this.stop?.word==="fail"&&this.stop.error===n)this.stop={word:"release"};return o}async save(e,t,n,s){
const r=this.orDiscard(`The result of the ${t} cannot be encoded`,()=>stepResultOf(n,this.settings.warn));const{
resultMax:i}=this.settings;if((new TextEncoder).encode(JSON.stringify(r)).length>i){this.discard(
`The result of the ${t} has more than ${i>>10} KiB`)}return this.store("step",t,{name:e,result:r},s)}async store(e,t,n,s
){const r=await this.order.afterOtherSaves(()=>this.ask(e,t,n));this.end.hasSaved=true;s?.();if(this.hasLostTrack
)throw stopped;return r}async waitFor(e,t,n){const s=await this.wait(e,t,n);return s.state==="notified"?{data:resultOf(s
)}:null}async waitForAny(e,t,n,s){if(!areEventsOf(e,s)){this.discard(
`The ${t} needs 1 to ${waitEventsMax} events, whose names differ from each other and from its own`)}
const r=await this.wait(e,t,n,{on:s});if(r.state!=="notified")return null;if(!r.event)this.discard(
`The ${t} was notified under its own name; notify one of its events`);return{event:r.event,data:resultOf(r)}}async join(
e,t,n){const s=await this.wait(e,t,n,{children:true});if(s.state!=="notified")return null;if(!s.children)this.discard(
`The ${t} was notified, but only the job's children can end it`);return resultOf(s)}async wait(e,t,n,s){
const r=this.orDiscard(`The ${t} needs a valid Date or time span`,()=>deadlineOf(n));const i=await this.find(t);
this.checkGoesOn();if(i&&wasReached(i))this.settings.log.noteReplay();
const o=i?.state==="notified"&&!i.runAt&&!s&&"runAt"in r;if(i&&i.state!=="waiting"&&!o)return i;
await this.settings.beforeWait();this.checkGoesOn();this.isPostingWait=true;const a=await this.ask("wait",t,{name:e,
...s,...r});this.isPostingWait=false;if(a.state!=="waiting")return a;this.stop={word:"wait"};throw stopped}async find(e
){if(!this.settings.token){const n="This job came without a token, so it cannot save steps. In a unit test, use drain.";
this.fail(new TribeError(n,0,"no_lease"));throw stopped}this.stored??=this.ask("steps",e).then(({steps:e})=>{
this.settings.log.expectReplays(e.filter(wasReached).length);return new Map(e.map((e,t)=>[stepLabel(e.state!=="done",
e.name),{...e,place:t}]))});const t=await this.stored;if(t.has(e))return t.get(e);this.newCount++;if(
t.size+this.newCount>stepsMax)this.discard(`The ${e} cannot be kept; a job has up to ${stepsMax} steps`);
return undefined}async ask(e,t,n){const{id:s,token:r,controller:i,log:o,insist:a,newGiveUpRule:c,warn:u}=this.settings;
const l=this.hasLostTrack?0:Infinity;const d={headers:e==="children"?traceHeader():{},isLasting:c()};const f=n?o.member(
):{};try{const h=n&&{token:r,...n,...f};const p=await a(`/v1/jobs/${segment(s)}/${e}`,h,l,d);o.confirm(f);return p
}catch(e){if(awaitsUpgrade(e)){u(`a step is refused (${describe(e).message}); its job tries again each minute`);
this.stop??={word:"release",report:{retryIn:"1m"}};throw stopped}const{status:m,code:y}=Object(e);if(n&&(
y==="conflict"||[400,413,422].includes(m))){this.discard(`The ${t} cannot be kept`,{cause:e})}this.hasLostTrack=true;if(
n)this.sources.set(e,t);this.fail(e);if(isLeaseOver(e))i.abort(e);throw stopped}}checkGoesOn(){const{signal:e
}=this.settings.controller;if(e.aborted)this.fail(e.reason);if(this.stop)throw stopped}orDiscard(t,e){try{return e()
}catch(e){return this.discard(t,{cause:e})}}discard(e,t){const n=new Discard(e,t);this.maySaveFailures=false;this.fail(n
);throw n}}const progressInterval=1e3;class ProgressReports{settings;unsent;sending;startedAt=clock();sentAt=-Infinity;
timer;hasEnded=false;constructor(e){this.settings=e;e.log.onWaiting=()=>this.maybeSend()}report=e=>{if(this.hasEnded
)return;try{const t=plainJSON(e)??"null";if((new TextEncoder).encode(t).length>smallValueMax)throw new Error(
"it has more than 64 KiB");this.unsent=t}catch(e){return this.warnOfLoss(e)}this.maybeSend()};flush(e=false){if(
this.sending)return this.sending.then(()=>this.sendNow(e));return this.sendNow(e)}end(e){this.hasEnded=true;
this.settings.log.close();stopTimer(this.timer);return this.flush(e)}maybeSend(){const{interval:e,log:t}=this.settings;
const n=e?t.waitingSince:Infinity;if(this.hasEnded||this.sending||this.unsent===undefined&&n===Infinity)return;
const s=Math.max(this.sentAt,this.unsent===undefined?n:-Infinity)+e-clock();if(s<=0)return void this.sendNow(
n<Infinity&&clock()>=this.startedAt+e);this.timer??=after(s,()=>{this.timer=undefined;this.maybeSend()})}sendNow(e){if(
this.sending)return this.sending;const t=this.unsent;const n=e?this.settings.log.member():{};if(t===undefined&&!n.log
)return undefined;this.unsent=undefined;this.sentAt=clock();this.sending=this.deliver(t,n).then(()=>{
this.sending=undefined;this.maybeSend()});return this.sending}async deliver(t,e){try{await this.settings.send({
...t!==undefined&&{progress:JSON.parse(t)},...e})}catch(e){if(isPassing(e))return void(this.unsent??=t);if(!isLeaseOver(
e))this.warnOfLoss(e,t===undefined?"log":"progress");else if(!this.hasEnded)this.settings.onLeaseEnd()}
this.settings.log.confirm(e)}warnOfLoss(e,t="progress"){this.settings.warn(`the ${t} of a job is not kept: ${describe(e
).message}`,t)}}const blockedTimeMax=5e3;function holdWatch(u,l,d,o){let a;async function firstJob(t){for(
let e="";e!=null;){const n=new URLSearchParams({queue:u,...t,limit:"1",...e&&{cursor:e}});const s=await d(
`/v1/jobs?${n}`,undefined,0);if(s.items.length)return s.items[0];e=s.next}return undefined}async function causeOfWait(e
){const{rate:t,concurrency:n,breakerState:s,counts:r}=e;const i=e.unpausedHeld!==false;const o=r?.held?await firstJob({
type:l,state:"held"}):undefined;if(i&&o&&!o.behind)return"limit";const a=t||n||s==="half_open";if(
a&&r?.ready&&await firstJob({type:l,state:"ready"}))return"limit";if(!o)return undefined;const{waiting:c}=await d(
`/v1/queues/${segment(u)}/sequences`,undefined,0);if(i&&r.held>c)return"limit";return c&&(r.leased||r.ready
)?"sequence":undefined}async function blockingJob(e,t){const{ordered:n,counts:s,concurrency:r}=e;const i=n?!(
s.retrying>=r):t==="sequence";if(!i||s.leased)return undefined;const o=await firstJob({state:"ready"});
return o?.type===l?undefined:o}return async function isHeldBack(){const e=a;a=undefined;const t=await d(
`/v1/queues/${segment(u)}`,undefined,0).catch(e=>{if(e.status!==404)throw e});if(!t||t.paused||t.breakerState==="open"
)return false;const n=await causeOfWait(t);if(!n)return false;const s=await blockingJob(t,n);if(!s)return true;
a=e?.id===s.id?e:{id:s.id,since:clock()};const r=inMilliseconds(t.rate?.per??0,"rate");if(clock(
)-a.since<r+blockedTimeMax)return true;if(!t.ordered)return false;
const i=`they wait for job ${s.id}, and no worker takes '${s.type}'`;o(`jobs are left in the ordered queue '${u}': ${i}`
,`blocked ${u} ${s.type}`);return false}}const pushLease=15e3;const progressPatience=2e3;const pauseMax=1e4;
const breakerWait={min:1e3,max:6e4,jitter:.25};function askedPauseOf({word:e,error:t}){if(e!=="fail"||isDiscard(t)
)return{};if(isRetry(t)&&t.tribeRetry.after!==undefined)return{retryIn:spanText(t.tribeRetry.after)};
const n=retryAfterOf(t);return n?{retryAfter:spanText(n)}:{}}const runKey=Symbol("run");const signalProperty={
enumerable:true,configurable:true,get(){return this[runKey].readSignal()},set(e){Object.defineProperty(this,"signal",{
value:e,writable:true})}};const leaseDetailsOf=({payload:e,accepts:t,resultMax:n,...s})=>s;
const resultMaxOf=e=>e.resultMax??smallValueMax;function handlerJobOf(e,t,n,s){const r=Object.assign(leaseDetailsOf(e),{
step:t.step,progress:n.report,log:s.add});Object.defineProperty(r,runKey,{value:t});return Object.defineProperty(r,
"signal",signalProperty)}function releaseFor({breaker:e,retryAfter:t="5s",message:n},s,r){const{min:i,max:o,jitter:a
}=breakerWait;const c=Math.min(Math.max(inMilliseconds(t,"retryAfter"),i),o/(1+a));
const u=e===undefined?n:`the breaker ${e} is open`;const l=spanText(c*(1+a*s));return{word:"release",report:{retryIn:l,
reason:u,...r&&{refund:r}}}}function logFailure({id:e,type:t,maxAttempts:n},{attempt:s},r){const i=r.detail.replace(
/^[^]*?(?=\n {4}at |$)/,"");const o=`job ${e} (${t}) failed in attempt ${s} of ${n}`;console.error(
`Tribe: ${o}: ${r.name}: ${r.message}${i}`)}function giveUpRule({lease:e,isWorkerEnding:t}){const n=clock()+e;
return e=>clock()>=n&&(!t||t()||!isOutage(e))}const isExpected=({error:e,attempt:t=0},n)=>isRetry(e)&&t<n.maxAttempts;
function heartbeatOf(s,r){const i=new Map;let n;function beat(){const e=r();for(const t of i.keys()){const n=()=>e({
id:t.id,token:t.token,outcome:"extend",lease:spanText(s)});keepTrying(n,clock()+s/3).catch(e=>{if(isLeaseOver(e))i.get(t
)?.()})}}return(e,t)=>{if(!i.size)n=setInterval(beat,s/3);i.set(e,t);return()=>{i.delete(e);if(!i.size)clearInterval(n)}
}}function tasksOf(e,t,n){const s=`${handlerOptions} ${n}`.trim();if(typeof t[0]==="string"){const[o,a,c={}]=t;
checkOptions(e,c,`queue ${s}`);return[{type:o,run:a,options:c}]}const[r,i={}]=t;checkHandlers(e,r);checkOptions(e,i,s);
return r.map(({type:e,queue:t,run:n,options:s})=>({type:e,run:n,options:{...i,...s,queue:t}}))}function workersOver(e,{
insist:x,askQueue:S},p){const{warn:T,standIn:v,inBackground:s}=e;const r=()=>settlerOver((e,t)=>x(e,t,0));
function planOf(e,t){const n=inMilliseconds(t.lease??"30s","lease");const s=inMilliseconds(t.timeout??Infinity,"timeout"
);return{...t,handler:e,lease:n,timeout:s,settle:r(),heartbeat:heartbeatOf(n,r)}}function progressOf({id:t,token:n},e,s
){const r=async e=>n&&x(`/v1/jobs/${segment(t)}/extend`,{token:n,...e},0,{patience:progressPatience});
return new ProgressReports({interval:v()?0:progressInterval,log:e,send:r,onLeaseEnd:s,warn:T})}function callOnError(e,t,
{onError:n}){if(n)s((async()=>n(e,leaseDetailsOf(t)))())}function attempt(d,f,h){return runInSpan(processSpanOf(d),
async e=>{const{waitsForBreakers:t=false,isWorkerEnding:n=()=>false}=f;const s=new StepSpans;const r=new RunLog(Boolean(
d.accepts?.includes("log")));const i=progressOf(d,r,()=>o.noteLeaseEnd());const o=new Run({id:d.id,attempt:d.attempt,
maxAttempts:d.maxAttempts,token:d.token,timeout:Math.min(f.timeout,inMilliseconds(d.timeout??Infinity,"timeout")),
waitsForBreakers:t,isWorkerEnding:n,endsAfterEachStep:v()?.replay??false,resultMax:resultMaxOf(d),controller:h,spans:s,
log:r,insist:x,warn:T,newGiveUpRule:()=>giveUpRule(f),beginTry:e=>p.beginStep(d.type,e),onSavedFailure:e=>callOnError(e,
d,f),beforeWait:()=>i.flush()});const a=f.heartbeat?.(d,()=>o.noteLeaseEnd());try{const c=await runHandler(d,f,o,
handlerJobOf(d,o,i,r));const u=f.heartbeat?c.word!=="wait":c.word==="release"&&!c.error;await i.end(!u);
const l=c.word==="fail"&&!isExpected(c,d)?{error:c.error}:undefined;await s.endAll(l);if(l)e.fail(l.error);
return Object.assign(c,r.member())}finally{a?.()}})}async function runHandler(e,t,n,s){const r={job:s,guardedCalls:0};
guardResult(Object(e.payload).parent);try{const i=await runAsJob(r,()=>n.followInTime(()=>t.handler(payloadOf(e),s)));
if(i.word==="fail")throw i.error;if(i.word!=="complete")return i;const o=jobErrorOf(i.result,t.isFailure);if(o)throw o;
n.checkNotCutShort();const a=t.keepResult?{result:storedResultOf(i.result,resultMaxOf(e),T)}:{};return{word:"complete",
report:a}}catch(o){if(isSignal(o)){T(
`the handler of '${e.type}' ended with a signal of Next.js, so its job stays in the queue`);return{word:"release",
report:{retryIn:"1m"},error:o}}const{name:c,...u}=n.describe(o);const l=t.waitsForBreakers&&!isRetry(o)&&refusalIn(o);
if(l){const f=Boolean(e.accepts?.includes("refund"))&&!r.guardedCalls&&!n.hasSaved;return releaseFor(l,v(
)?0:Math.random(),f)}const a={error:{class:c,...u},...isDiscard(o)&&{retry:false}};const d={word:"fail",report:a,
error:o,attempt:n.attempt};if(isExpected(d,e))return d;if(t.onError)callOnError(o,e,t);else logFailure(e,d,{name:c,...u}
);return d}}async function perform(e,t){const n=await attempt(e,t,new AbortController);return{...n,isNoted:await tell(e,
n,t)}}function plainerReport({result:e,...t},n){if(e===undefined)return undefined;return isDropped(e)?t:{
result:dropResultFor(n,T)}}async function tell(n,e,s){const{log:r,...i}=e;const{word:o,report:a={}}=e;if(o==="wait"
)return true;const t={id:n.id,token:n.token,outcome:o,...a,...askedPauseOf(e),log:r};try{await keepTrying(()=>s.settle(t
),Infinity,{isLasting:giveUpRule(s)});return true}catch(e){const t=[400,413,422].includes(Object(e).status);if(t&&r
)return tell(n,i,s);const c=t&&plainerReport(a,e);if(c)return tell(n,{word:o,report:c},s);if(!isLeaseOver(e)){
const u=`its ending was not noted: ${describe(e).message}`;T(`job ${n.id} (${n.type}) may run again: ${u}`,
`unnoted ${n.type}`)}return false}}async function work(t,e,n,s){const{queue:r="default",concurrency:i=1,max:o=Infinity
}=n;const a=s?Infinity:clock()+inMilliseconds(n.time??"50s","time");const c={...planOf(e,n),isWorkerEnding:(
)=>s?.aborted||clock()>=a};const{lease:u}=c;const l={done:0,failed:0};const d=new Set;const f=holdWatch(r,t,x,T);let[h,p
,m]=[0,0,false];let y=false;let w;function start(s){const r=perform(s,c).then(({word:e,error:t,isNoted:n})=>{d.delete(r)
if(e==="release"||e==="wait")w??=t;else l[n&&e==="complete"?"done":"failed"]++;if(t&&isRateLimit(t
)&&s.limitKey===undefined&&!v()){p=clock()+Math.min(retryAfterOf(t)??1e3,pauseMax)}});d.add(r);h++}while(h<o&&Math.max(
clock(),p)<a&&!s?.aborted){if(p>clock())await sleep(p-clock());if(s?.aborted)break;const g=d.size>0;const b=s&&!y;
const O=b?2e4:m?Math.max(0,Math.min(1e3,Math.ceil(a-clock()))):0;let e=[];try{({jobs:e}=await S(r,`/v1/queues/${segment(
r)}/lease`,{worker:workerName(),types:[t],max:Math.min(i-d.size,o-h,1e3),lease:spanText(u),wait:spanText(O)},{wait:O,
signal:b?s:undefined}));m=!e.length&&!s&&await f()}catch(e){if(!s&&!h||isNotImitated(e))throw e;if(isSignal(e))w=e;if(
!s||s.aborted)break;if(!isPassing(e))T(`the worker for '${t}' gets no jobs: ${describe(e).message}`);await sleep(1e3)}
e.forEach(start);y=e.length>0;const k=!e.length&&!s&&!m;if(k&&!g)break;if(d.size&&(k||d.size>=i))await Promise.race(d)}
await Promise.all(d);if(w&&!s)throw w;return l}async function answerPush(e,t,n){const s=await e.text();
const r=n.key??variable("TRIBE_SIGNING_KEY",true);const i=[r,v()?.signingKey].filter(e=>e).join(" ");if(!i)T(
"receive refuses all jobs: set TRIBE_SIGNING_KEY");if(!i||!await isSigned(e.headers,s,i))return new Response(
"Wrong signature",{status:401});const o=JSON.parse(s);if(o.type==="tribe.test")return new Response("{}");
const a=findHandler(listHandlers("receive",t),o);if(!a)return new Response(
`No handler for '${o.type}' in the queue '${o.queue}'`,{status:501});const c={...planOf(a.run,{...n,...a.options}),
lease:pushLease,heartbeat:undefined};const u=new AbortController;const l=()=>u.abort(e.signal.reason);if(
e.signal?.aborted)l();e.signal?.addEventListener("abort",l);const d=await attempt(o,c,u);const{word:f,report:h,error:p
}=d;e.signal?.removeEventListener("abort",l);if(isSignal(p))throw p;if(f==="wait"||f==="release"){if(await tell(o,d,c)
)return new Response("{}",{status:202});return new Response("The job has steps left, and could not be released",{
status:500})}if(isRetry(p)&&o.token&&await tell(o,d,c))return new Response("{}",{status:202});const{result:m,retry:y
}=Object(h);const w=retryAfterOf(p);return new Response(JSON.stringify(f==="complete"?m:h),{
status:f==="complete"?200:y===false?410:500,headers:w?{"Retry-After":`${Math.ceil(w/1e3)}`}:{}})}const t=(e,t,n
)=>perform(e,planOf(t,n));async function processQueue(...e){const t=tasksOf("processQueue",e,"max time").map(({type:e,
run:t,options:n})=>work(e,t,n));await Promise.allSettled(t);const s=await Promise.all(t);const n=n=>s.reduce((e,t)=>e+t[
n],0);return{done:n("done"),failed:n("failed")}}function worker(...e){const t=typeof e[0]!=="string";const n=tasksOf(
"worker",e,t?"outbox":"");const s=t?e[1]?.outbox?.relay():undefined;const r=n.map(()=>new AbortController);v(
)?.workers.push(...r);const i=n.map(({type:t,run:e,options:n},s)=>work(t,e,n,r[s].signal).catch(e=>T(
`the worker for '${t}' cannot start: ${describe(e).message}`)));return{async stop(){for(const e of r)e.abort();
await Promise.all(i);await s?.stop()}}}return{runLeased:t,processQueue:processQueue,worker:worker,receive(t,n={}){
checkOptions("receive",n,"key timeout isFailure keepResult onError");listHandlers("receive",t);return e=>answerPush(e,t,
n)}}}const channelBytesMax=128;function checkChannel(e){if(isJobName(e)&&utf8Of(e
).length<=channelBytesMax&&!/\*|^\.\.?$/.test(e))return;throw optionError(`'${shortened(e,200
)}' cannot name a channel: a name has 1 to ${channelBytesMax} bytes, `+`has no * or control character, and is not '.' or '..'`
)}function channelPath(e){checkChannel(e);return`/v1/channels/${segment(e)}`}const shuffled=e=>e.map(e=>({url:e,
rank:Math.random()})).sort((e,t)=>e.rank-t.rank).map(({url:e})=>e);function channelsOver(e){const{warn:r,browserUrls:i
}=e;const{askQueue:n}=jobRequestsOver(e);const o=(e,t={})=>n("channels",e,undefined,{...t,method:"POST"});return{
async publish(e,t,n={}){checkOptions("publish",n,"idempotencyKey");checkKeys("publish",[e,n.idempotencyKey]);
reportLosses(t,r,refuse);const{id:s}=await o(`${channelPath(e)}/events`,{body:plainJSON(t)??"null",
headers:idempotencyHeader(n.idempotencyKey)});return{id:s}},async grant(e,t={}){checkOptions("grant",t,"ttl");if(
!Array.isArray(e))throw optionError("grant takes a list of channels");checkKeys("grant",e);e.forEach(checkChannel);
const n=t.ttl===undefined?undefined:spanText(inMilliseconds(t.ttl,"ttl"));const{grant:s,expiresAt:r}=await o(
"/v1/grants",{body:JSON.stringify({channels:e,ttl:n})});return{grant:s,expiresAt:r,urls:shuffled(i())}},
async revokeGrants(e){const{id:t}=await o(`${channelPath(e)}/revoke`);return{id:t}}}}const verdictTime=5e3;
const doubtTime=200;const ownRule={calls:20,window:3e4,inARow:5,openFor:5e3};const refusalsInterval=1e3;
function ownBreaker(r=clock){let i=[];let o={since:0,count:0};let a=0;return{acquire(){if(r()<a)return{allow:false};if(a
)a=r()+ownRule.openFor;return{allow:true,isProbe:a>0}},note(e){const t=r();if(!e&&a){a=0;i=[]}o={
since:o.count?o.since:t,count:e?o.count+1:0};i=[...i,{at:t,failed:e}].slice(-ownRule.calls).filter(
e=>t-e.at<ownRule.window);const n=i.length===ownRule.calls&&i.filter(e=>e.failed).length*2>=i.length;
const s=o.count>=ownRule.inARow&&t-o.since>ownRule.window;if(n||s)a=t+ownRule.openFor}}}function ownProbes(){
const n=new Set;let s=false;return{letCallsPass:()=>s&&[...n].some(e=>clock()<e.until),begin(e){const t={until:clock()+e
};n.add(t);return e=>{n.delete(t);s||=e}},reset(){n.clear();s=false}}}function refusalCounter(t,{tryToAsk:n,batched:e,
onReset:s}){let r=0;let i=0;s(()=>{r=0});const o=e(refusalsInterval,async()=>{if(!r)return;const e={
"X-Tribe-Refused":`${r}`};r=0;await n("POST",`${t}/report`,{body:'{"reports":[]}',headers:e})});return()=>{r++;if(
r>1&&clock()<i+refusalsInterval)return;i=clock();o({})}}function makeBreaker(g,r,f,h){const{tryToAsk:i,batched:e,
inBackground:t,warn:n,warnOfError:b}=r;const o=`/v1/breakers/${segment(g)}`;let p=ownBreaker();const m=ownProbes();
const s=refusalCounter(o,r);let a={state:"",heardAt:0,deniedUntil:0};let y;let w=0;r.onReset(()=>{p=ownBreaker();
m.reset();a={state:"",heardAt:0,deniedUntil:0};y=undefined;w=0});function hear(e){if(e?.status!==200||!e.headers.get(
"Content-Type")?.includes("json"))return undefined;const t=JSON.parse(e.text);const{state:n,retryAfter:s="5s"}=t;
const r=clock();const i=n==="open"||n==="forced_open"||t.allow===false;a={state:n,heardAt:r,
deniedUntil:i?r+inMilliseconds(s,"retryAfter"):0};y=t.slowAfter&&inMilliseconds(t.slowAfter,"slowAfter");if(n==="closed"
)m.reset();return{...t,isProbe:n==="half_open"}}const O=e(200,async e=>{hear(await i("POST",`${o}/report`,{
body:`{"reports":${e}}`}))});const c=e=>t(e.then(async e=>{const{state:t,token:n}=JSON.parse(e?.status===200?e.text:"{}"
);if(t!=="half_open"||!n)return;const s=JSON.stringify({reports:[{token:n,outcome:"ignored",duration:spanText(0)}]});
await i("POST",`${o}/report`,{body:s,insist:true})}));function decideLocally(e){if(!e.allow)s();return e}
async function askDuringBuild(){const e=hear(await i("POST",`${o}/report`,{body:'{"reports":[]}'}));return e?{
allow:!a.deniedUntil}:p.acquire()}async function askPermission(){if(isBuilding())return askDuringBuild();const e=clock()
const t=r.standIn()?Infinity:e-a.heardAt;const n=t<verdictTime&&e<a.deniedUntil;if(m.letCallsPass()&&(
!n||a.state==="half_open"))return{allow:true};if(n)return decideLocally({allow:false});const s=t<(
a.heardAt<w+1e3?doubtTime:verdictTime);if(s&&["closed","disabled","observe"].includes(a.state))return{allow:true};
return hear(await i("POST",`${o}/acquire`,{onGivenUp:c}))??decideLocally(p.acquire())}function watch({token:r,isProbe:a}
){const c=performance.now();const u=a?m.begin(y||ownRule.openFor):undefined;let l=false;function report(e,t){if(
e==="failure"||e==="running")w=clock();const n=spanText(Math.min(performance.now()-c,864e5));const s=r?{token:r}:{
local:true};O({outcome:e,duration:n,...t,...s,...l&&{wasRunning:l}})}function reportSlow(){report("running");l=true}
const d=y?after(y,reportSlow):undefined;return(e,t,n=false)=>{stopTimer(d);const s=isBreakerOpen(e?.error);u?.(s);if(
s||isSignal(e?.error)||isRetry(e?.error)){if(a||l)report("ignored");return}f.operation(g,!e&&!n,performance.now()-c);if(
t)h.maybeReportError(g,t);if(!e){p.note(false);return report("success")}const{outcome:r,status:i}=outcomeOf(e);if(
r==="failure"||i)p.note(!(e.isMistake??isCallerError(e.error)));const o=retryAfterOf(e.error);report(r,{class:describe(
e.error).name,status:i,retryAfter:o&&spanText(o)})}}function classify(e,t){try{return t?.isCallerError?.(e)}catch(e){n(
`isCallerError threw: ${describe(e).message}`,"isCallerError");return undefined}}const k=(e,t)=>t&&blameOf(e
)==="application"||statusOf(e)===401;function warnOfReturned(e){if(!["service","application"].includes(blameOf(e))
)return;const t=`a call through the breaker '${g}' returned a failure`;n(
`${t} (${e.name}: ${e.message}); a job completes unless the caller checks, returns or throws it`,t)}function refusal(){
const e=a.deniedUntil-clock();const t=spanText(e>0&&!r.standIn()?e:ownRule.openFor);const n=new TribeError(
`The circuit breaker '${g}' is open`,503,"breaker_open");return Object.assign(n,{breaker:g,retryAfter:t})}
async function guard(e,t,n,s){checkOptions("a breaker",s??{},
"timeout throwCallerErrors throwIfTried isCallerError isFailure");const r=inMilliseconds(s?.timeout??Infinity,"timeout")
const i=s?.throwIfTried??e;const o=countGuardedCall();const a=await askPermission();if(!a.allow){o();if(
n!==undefined&&!(i&&mayBeInJob()))return n;throw refusal()}const c=watch(a);try{const u=new AbortController;
const l=await limited(r,u,()=>s?t(u.signal):t());const d=returnedError(l,s?.isFailure);const f=d??deniedResponse(l);
const h=k(f,d!==undefined)&&!classify(f,s);const p=d&&{error:d,...s?.isFailure&&{isMistake:false}};c(p,h?f:undefined,
f!==undefined);if(d&&n===undefined&&!s?.isFailure)warnOfReturned(d);return l}catch(d){const m=classify(d,s);
const y=n===undefined||isSignal(d)||isRetry(d)||i||s?.throwCallerErrors&&(m??isCallerError(d));const w=k(d,!y
)||!y&&isSchemaMismatch(d);c({error:d,isMistake:m},w&&!m?d:undefined);if(y)throw d;b(
`the breaker '${g}' gave its fallback`,d);return n}}return{call:guard.bind(undefined,false),callForEffect:guard.bind(
undefined,true)}}function breakersOver(n,s,r){const i=new Map;function breaker(e){const t=i.get(e)??makeBreaker(e,n,s,r)
i.set(e,t);return t}return{breaker:breaker,safeStripeCall:breaker("stripe").callForEffect,safeEmailCall:breaker("email"
).callForEffect,safeDatabaseCall:breaker("database").call}}const bodyReaders=["json","formData","parseBody","text",
"arrayBuffer","blob","bytes"];const bodyErrors=new WeakSet;const isBrokenBody=e=>bodyErrors.has(Object(e));
function watchBody(e){if(!["POST","PUT","PATCH","DELETE"].includes(e?.method))return;for(const t of bodyReaders
)watchReader(e,t);watchClones(e)}function watchReader(r,e){const i=r[e];if(typeof i!=="function")return;Reflect.set(r,e,
async(...e)=>{const t=r.raw??r;const n=t.bodyUsed===false;try{return await i.apply(r,e)}catch(e){
const s=!t.bodyUsed&&t.body?.locked;if(n&&!s||e?.name==="SyntaxError")bodyErrors.add(Object(e));throw e}})}
function watchClones(e){const t=Object.getPrototypeOf(e)?.clone;if(
typeof t!=="function"||Object.getOwnPropertyDescriptor(e,"clone"))return;Reflect.set(e,"clone",function(){
const e=t.call(this);watchBody(e);return e})}const labelsMax=10;const labelName=/^(?!__|metric$)[a-zA-Z_]\w{0,63}$/;
const figureMax=1e15;const hangTime=5e3;const requestMethods=["GET","HEAD","POST","PUT","PATCH","DELETE","OPTIONS"];
const abandonedStatus=e=>e>=hangTime?504:499;function finalStatus(e,t,n,s){const r=t.headersSent===false;if(
e.complete===false&&(r||e.aborted))return 499;if(n&&!t.headersSent)return 500;if(r)return abandonedStatus(s);
return t.statusCode}const outgoingOf=e=>[e,e?.raw].find(e=>typeof e?.statusCode==="number"&&typeof e.once==="function");
const honoContextOf=e=>e?.req?.raw?e:undefined;const isThrownAnswer=e=>(statusOf(e)??500)<500&&!e.headers&&!e.response;
const returnedStatus=e=>typeof e?.status==="number"&&e.status>=100?e.status:200;function thrownStatus(e,t){const[,n,s
]=/^NEXT_(REDIRECT|NOT_FOUND|HTTP)[^]*?(?:;(\d{3});?)?$/.exec(e?.digest)??[];if(n)return Number(s??(
n==="REDIRECT"?307:404));if(isSignal(e))return undefined;if(hasVisitorLeft(e))return abandonedStatus(t);if(isBrokenBody(
e))return 400;return typeof e?.getResponse==="function"?statusOf(e)??500:500}function metricsOver({tryToAsk:t,batched:e,
inBackground:l,warn:c}){const u=e(1e3,e=>t("POST","/v1/metrics/events",{body:`{"events":${e}}`,patience:1e3}));
const d=e=>shortened(e,80)||"unknown";const r=e=>Math.min(Math.max(Number(e),0),864e5)/1e3||0;
const i=e=>e>=100&&e<600?Math.floor(Number(e)):500;function reportOwn(e,t,n,s){const r=`the ${e} '${d(t)}'`;if(!(
Math.abs(n)<=figureMax)||e==="counter"&&n<0){return c(`${r} ignores the value ${n}`,`${r} value`)}
const i=Object.entries(s??{}).filter(([,e])=>e!==undefined);const o=i.filter(([e])=>labelName.test(e)).slice(0,labelsMax
);for(const[a]of i.filter(e=>!o.includes(e))){c(
`${r} ignores the label '${a}': it takes ${labelsMax} names of letters, digits and _, except 'metric'`)}u({kind:e,
name:d(t),value:n,labels:Object.fromEntries(o.map(([e,t])=>[e,d(t)]))})}const f={request:(e,t,n,s)=>u({kind:"request",
route:d(e),status:i(t),duration:r(n),method:requestMethods.find(e=>e===String(s).toUpperCase())}),query:e=>u({
kind:"query",duration:r(e)}),user:e=>u({kind:"user",id:d(e)}),error(e,t){if(isSignal(e))return;const{name:n,message:s
}=describe(e,500);u({kind:"error",class:d(n),message:s,...t&&{route:d(t)}})},operation:(e,t,n)=>u({kind:"operation",
name:d(e),outcome:t?"success":"failure",duration:r(n)}),count:(e,t=1,n)=>reportOwn("counter",e,Number(t),n),gauge:(e,t,n
)=>reportOwn("gauge",e,Number(t),n),timing:(e,t,n)=>reportOwn("timing",e,r(t),n)};const o=new WeakMap;
function reportOnce(e,t,n){if(!e.isErrorReported)f.error(t,n);e.isErrorReported=true}function maybeReportPassed(e){if(
e.passedError&&(e.status??0)>=500)reportOnce(e,e.passedError,e.route)}function watch(t,n,e){const s=performance.now();
const r={route:e,isErrorReported:false};o.set(n,r);const i=new Promise(e=>n.closed?e():n.once("close",e));l(i.then(()=>{
const e=performance.now()-s;r.status=finalStatus(t,n,r.isErrorReported||Boolean(r.passedError),e);maybeReportPassed(r);
f.request(r.route,r.status,e,t.method)}));return r}const a=(n,s)=>(...e)=>{const[t]=e;if(
t&&t!=="route"&&t!=="router"&&!isSignal(t)){n.passedError=t;maybeReportPassed(n)}return s(...e)};function countAtClose(e
,t,n,s){const r=o.get(t)??watch(Object(e[0]?.raw??e[0]),t,n);r.route=n;function rethrow(e){if(isThrownAnswer(e
)&&!r.status)r.passedError=e;else if(!isSignal(e))reportOnce(r,e,n);throw e}try{const i=s(e.map((e,t
)=>t===2&&typeof e==="function"?a(r,e):e));return i instanceof Promise?i.catch(rethrow):i}catch(e){return rethrow(e)}}
async function countAtReturn([i,o],a,e){const c=performance.now();const u=honoContextOf(i);for(const t of u?[u.req,
u.req.raw]:[i])watchBody(t);function count(n,s){const r=performance.now()-c;const e=e=>{const t=a??routeOf(String(
Object(u?.req??i).url),Object(e));if(s&&n>=500&&!hasVisitorLeft(s.error))f.error(s.error,t);f.request(t,n,r,Object(
u?.req??i).method)};const t=a===undefined&&Object(o).params;l((async()=>e(t?.then?await within(100,t,()=>({})):t))())}
try{const n=await e();const s=u&&(!n||n===u)?u.res:n;count(isBrokenBody(u?.error)?400:returnedStatus(s),u?.error?{
error:u.error}:undefined);return n}catch(e){const r=thrownStatus(e,performance.now()-c);if(r)count(r,{error:e});throw e}
}function withMetrics(i,o){return function(...t){const e=(e=t)=>i.apply(this,e);const n=outgoingOf(t[1]);if(!n
)return countAtReturn(t,o,e);const{originalUrl:s,url:r}=Object(t[0]);return countAtClose(t,n,o??routeOf(String(s??r),{})
,e)}}return{track:f,withMetrics:withMetrics}}
const idLike=/^(\d+|[\da-f]{8}-[\da-f-]{27}|[\da-f]{24,}|(?=.*\d)([a-z\d]{20,}|[a-z]+_[a-z\d]{14,}))$/i;
function routeOf(e,t){const s=e.replace(/^\w+:\/\/[^/]+|[?#].*/g,"").split("/");let r=s.length;for(const[i,o
]of Object.entries(t).reverse()){const a=[o].flat().map(e=>unescaped(String(e)));let n=a.length?r-a.length:-1;while(
n>=0&&a.some((e,t)=>unescaped(s[n+t])!==e))n--;if(n<0)continue;s.splice(n,a.length,`:${i}${Array.isArray(o)?"*":""}`);
r=n}return s.map(e=>idLike.test(e)?":id":e).join("/")||"/"}function unescaped(e){try{return decodeURIComponent(e)}catch{
return e}}const adminRoutes={"/api/health":["GET","HEAD"],"/api/admin/metrics":["GET","HEAD"],
"/api/admin/circuit-breakers":["GET","HEAD","POST"]};const respond=(e,t)=>new Response(
typeof t==="string"?t:JSON.stringify(t),{status:e,headers:{"Content-Type":"application/json","Cache-Control":"no-store"}
});const adminOver=({ask:h,warn:p})=>f=>async e=>{const{pathname:t,searchParams:n}=new URL(e.url);const s=Object.keys(
adminRoutes).find(e=>t.replace(/\/$/,"").endsWith(e));if(!s)return respond(404,{error:"Not found"});if(!adminRoutes[s
].includes(e.method))return respond(405,{error:"Method not allowed"});const r=await f(e)===true;if(!r&&s!=="/api/health"
)return respond(403,{error:"For administrators only"});const i=e.method==="POST";if(i&&!e.headers.get("Content-Type"
)?.startsWith("application/json")){return respond(415,{error:"Send Content-Type: application/json"})}try{
const o=i?n.get("create"):null;const a=o===null?"":`?create=${encodeURIComponent(o||"true")}`;const c=await h(
i?"POST":"GET",s+a,{patience:3e3,insist:true,...i&&{body:await e.text()}});if([401,403].includes(c.status)
)throw problemOf(c);if(r)return respond(c.status,c.text);const{status:u,score:l}=JSON.parse(c.text);return respond(
c.status,{status:l===undefined?"unknown":u,score:l})}catch(e){if(isSignal(e)||isNotImitated(e))throw e;const{message:d
}=describe(e);p(`${s} cannot be served: ${d}`,s);return respond(503,{status:"unknown",...r&&{error:d}})}};
const valueTagsMax=32;const tagBytesMax=256;const ttlMax=inMilliseconds("36500d","ttl");const imitatedValuesMax=1e5;
function spanIn({query:e},t,n){return e.has(t)?inMilliseconds(e.get(t),t):n}function checkKey(e){if(!e||utf8Of(e
).length>keyBytesMax){throw new Refusal(400,"invalid_key",`A key must be 1 to ${keyBytesMax} bytes long.`)}}
function checkTags(e){if(e.length>valueTagsMax||e.some(e=>!e||utf8Of(e).length>tagBytesMax)){throw new Refusal(422,
"invalid_parameter",`A value takes ${valueTagsMax} tags of 1 to ${tagBytesMax} bytes.`)}}function imitatedCache({now:o,
waitFor:n}){const a=new Map;const c=new Map;function fresh(e){const t=a.get(e);return t&&o()<t.freshUntil?t:undefined}
function leaseOf(e){const t=c.get(e);return t&&o()<t.until?t:undefined}const i=(e,t={})=>({...answerWith(e?200:404,{},t
),text:e?.text??""});function readOrLease(e,t){const n=a.get(e);if(fresh(e))return i(n);const s=n&&o(
)<n.keptUntil?n:undefined;if(leaseOf(e))return s&&i(s);const r=randomName();c.set(e,{token:r,until:o()+t,
invalidatedTags:new Set});return i(s,{[leaseField]:r})}function drop(e){a.delete(e);c.delete(e)}return{
async"GET /v1/cache/*"(e,t){checkKey(t);if(!e.query.has("refresh"))return i(fresh(t));return await n(()=>readOrLease(t,
spanIn(e,"refresh",0)),spanIn(e,"wait",0))??i(undefined)},"POST /v1/cache/batch":({body:e})=>answerWith(200,{
results:JSON.parse(e).operations.map(({key:e})=>{const t=fresh(e);if(!t)return{status:404};
const n=t.freshUntil<Infinity?spanText(t.freshUntil-o()):null;return{status:200,value:base64Of(utf8Of(t.text)),ttl:n}})}
),"PUT /v1/cache/*"(e,t){checkKey(t);const n=e.query.getAll("tags");checkTags(n);if(spanIn(e,"ttl",0)>ttlMax
)throw new Refusal(422,"invalid_parameter","ttl may be up to 36,500 days.");const[s,r]=[e.headers[leaseField],leaseOf(t)
];if(s&&s!==r?.token)throw new Refusal(409,"refresh_stale","The lease has ended.");c.delete(t);if(s&&n.some(
e=>r?.invalidatedTags.has(e))){throw new Refusal(409,"refresh_stale","A tag was invalidated during the load.")}if(
a.size>=imitatedValuesMax&&!a.has(t))throw notImitated(`more than ${imitatedValuesMax} values`);const i=o()+spanIn(e,
"ttl",Infinity);a.set(t,{text:e.body,tags:n,freshUntil:i,keptUntil:i+spanIn(e,"stale",0)});return answerWith(201)},
"DELETE /v1/cache/*/refresh"({headers:e},t){if(leaseOf(t)?.token===e[leaseField])c.delete(t);return answerWith(204)},
"DELETE /v1/cache/*"(e,t){checkKey(t);drop(t);return answerWith(204)},"DELETE /v1/cache"({query:e}){const[t,n]=[e.get(
"tag"),e.get("prefix")];if(t!==null&&n===null){checkTags([t]);for(const[s,r]of a)if(r.tags.includes(t))a.delete(s);for(
const i of c.values())i.invalidatedTags.add(t)}else if(n&&t===null){for(const s of[...a.keys(),...c.keys()])if(
s.startsWith(n))drop(s)}else{throw new Refusal(422,"invalid_parameter",
"Give either a tag or a prefix that is not empty.")}return answerWith(200,{pending:[]})}}}const jobDefaults={
queue:"default",priority:5,maxAttempts:20,base:15e3,max:36e5};const payloadBytesMax=1<<20;const planBytesMax=64<<10;
const spawnBytesMax=5<<20;const sequenceKeyBytesMax=256;const jobTagsMax=10;const delaySpanMax="3650d";
const delayMax=inMilliseconds(delaySpanMax,"delay");const excerptMax=60;const expecting=(r,i)=>(e,t)=>{if(i(e))return;
const n=JSON.stringify(e)??"nothing";const s=n.length>excerptMax?`${shortened(n,excerptMax)}…`:n;throw new Refusal(422,
"invalid_body",`${t} expected ${r}, got ${s}`)};const allOf=(...e)=>(t,n)=>e.forEach(e=>e(t,n));const spanBetween=(t,n
)=>expecting(`a duration from ${t} to ${n}`,e=>/^\d+(\.\d+)?(ms|s|m|h|d)?$/.test(String(e))&&inMilliseconds(e,"span"
)>=inMilliseconds(t,"least")&&inMilliseconds(e,"span")<=inMilliseconds(n,"most"));const textUpTo=t=>expecting(
`text of 1 to ${t} bytes without control characters`,e=>isJobName(e)&&utf8Of(e).length<=t);const nameRule=textUpTo(
nameBytesMax);const eachName=(e,n)=>e.forEach((e,t)=>nameRule(e,`${n}/${t}`));const tagsUpTo=t=>allOf(expecting(
`a list of up to ${t} tags`,e=>Array.isArray(e)&&e.length<=t),eachName);const queueRule=allOf(nameRule,expecting(
"a name other than . and ..",e=>e!=="."&&e!==".."));const integerIn=(t,n)=>expecting(`${t} to ${n}`,e=>Number.isInteger(
e)&&e>=t&&e<=n);const oneOf=(...t)=>expecting(`one of ${t.map(e=>`"${e}"`).join(", ")}`,e=>t.includes(e));
const timeBefore=(t,e)=>expecting(`a time within ${delaySpanMax} ${e}`,e=>timeOf(e)>=0&&timeOf(e)<=t());
const notIn=e=>expecting(`no such option in ${e}`,()=>false);const objectOf=(i,...o)=>(e,t)=>{expecting("an object",
e=>typeof e==="object")(e,t);for(const n of[...o,...Object.keys(e)]){const[s,r]=[e[n],`${t}/${n}`];if(!Object.keys(i
).includes(n))throw new Refusal(422,"invalid_body",`${r} is an unknown field`);if(s!=null)i[n](s,r);else if(o.includes(n
))throw new Refusal(422,"invalid_body",`${r} is missing`)}};const rateCountMax=1e9;const limitNumberRules={
concurrency:integerIn(1,1e4),rate:objectOf({count:integerIn(1,rateCountMax),per:spanBetween("1ms","30d")},"count","per")
};const booleanRule=expecting("true or false",e=>typeof e==="boolean");const limitRule=allOf(objectOf({key:nameRule,
...limitNumberRules,cost:integerIn(0,rateCountMax)},"key"),expecting("concurrency, rate or both",
e=>e.concurrency||e.rate),expecting("a cost of at most the rate's count",e=>!(e.cost>e.rate?.count)));
const backoffRule=allOf(objectOf({kind:oneOf("fixed","linear","exponential"),base:spanBetween("1ms","30d"),
max:spanBetween("1ms","30d"),jitter:expecting("0 to 1",e=>typeof e==="number"&&e>=0&&e<=1)}),expecting(
"a max of at least base",e=>backoffOf({backoff:e}).base<=backoffOf({backoff:e}).max));const debounceRule=allOf(objectOf(
{key:nameRule,for:spanBetween("1ms","365d"),max:spanBetween(0,delaySpanMax)},"key","for"),expecting(
'a max at least as long as "for"',e=>debounceTimesOf(e).quiet<=debounceTimesOf(e).max));const uniqueRule=objectOf({
key:nameRule,until:oneOf("finished","started","window"),window:spanBetween("1ms","365d")},"key");const sequenceRule=(e,t
)=>{const n=textUpTo(sequenceKeyBytesMax);const s=typeof e==="object"?objectOf({key:n,onDead:oneOf("continue","block")},
"key"):n;s(e,t)};const followUpRules=()=>({type:nameRule,payload:()=>undefined,priority:integerIn(0,9),
maxAttempts:integerIn(1,1e3),timeout:spanBetween("100ms","1d"),tags:tagsUpTo(jobTagsMax-1),limit:limitRule,
backoff:backoffRule,expiresIn:spanBetween("1ms","365d")});const payloadBytesOf=e=>e?utf8Of(JSON.stringify(
e.payload??null)).length:0;function checkJob(t,e,n="",s=payloadBytesMax){const r=objectOf(followUpRules(),"type");
const i=(...e)=>expecting(`no ${e.join(" or ")} beside it`,()=>e.every(e=>!t[e]));objectOf({...followUpRules(),
queue:queueRule,tags:tagsUpTo(jobTagsMax),onComplete:r,onDead:r,delay:spanBetween(0,delaySpanMax),runAt:allOf(i("delay")
,timeBefore(()=>e+delayMax,"from now")),unique:uniqueRule,debounce:allOf(i("unique","delay","runAt"),debounceRule),
replace:allOf(i("unique","debounce"),nameRule),sequence:sequenceRule,startBy:allOf(i("expiresIn"),timeBefore((
)=>dueTimeOf(t,e)+delayMax,"after the job is due"))},"type")(t,n);if(payloadBytesOf(t.onComplete)+payloadBytesOf(
t.onDead)>planBytesMax){throw new Refusal(422,"invalid_body",`The follow-ups have more than ${planBytesMax} bytes.`)}if(
payloadBytesOf(t)>s){throw new Refusal(413,"payload_too_large",`The payload has more than ${s} bytes.`)}}
function checkChildren(e,c,u){if(utf8Of(JSON.stringify(e)).length>spawnBytesMax){throw new Refusal(413,
"payload_too_large",`The jobs have more than ${spawnBytesMax} bytes.`)}const t=notIn("a child");const l=objectOf({
tags:tagsUpTo(jobTagsMax-1),unique:t,debounce:t,replace:t,startBy:t});e.forEach((e,t)=>{const{queue:n,tags:s,unique:r,
debounce:i,replace:o,startBy:a}=e;checkJob(e,u,`/jobs/${t}`);l({tags:s,unique:r,debounce:i,replace:o,startBy:a},
`/jobs/${t}`);if(n&&n!==c)throw new Refusal(409,"conflict","A child belongs in its parent's queue.")})}
function checkSchedule(e,t,n){checkJob(e,n);objectOf({misfire:oneOf("fire_once","skip"),overlap:booleanRule})(t,"");
const{tags:s,runAt:r,debounce:i,replace:o,startBy:a}=e;const c=notIn("a schedule");objectOf({tags:tagsUpTo(jobTagsMax-2
),runAt:c,debounce:c,replace:c,startBy:c})({tags:s,runAt:r,debounce:i,replace:o,startBy:a},"/job");if(payloadBytesOf(e
)>planBytesMax){throw new Refusal(422,"invalid_body",`/job/payload has more than ${planBytesMax} bytes`)}}
function checkLimitChange(e,t){if(e.startsWith("tribe:"))throw new Refusal(400,"invalid_key",
"Keys that begin with tribe: are Tribe's own.");objectOf({...limitNumberRules,paused:booleanRule})(t,"");if(
!Object.keys(t).length)throw new Refusal(422,"invalid_body","give concurrency, rate or paused")}function checkLease({
types:e,max:t,lease:n}){objectOf({types:eachName,max:integerIn(1,1e3),lease:spanBetween("100ms","1d")})({types:e,max:t,
lease:n},"")}function retryRequestOf(e){const{if:t,from:n,...s}=JSON.parse(e);const[r]=Object.keys(s);if(r!==undefined
)throw new Refusal(422,"invalid_body",`/${r} is an unknown field`);return{seen:t,from:n}}const jobStates=["scheduled",
"ready","held","leased","retrying","completed","dead","cancelled"];function filtersOf(t){const[e,n,s,r,i,o,a,c,u
]=listFilters.map(e=>t.get(e)??undefined);const l=Boolean(r||i||o);const d=[e,n,r,o,a].every(
e=>e===undefined||isJobName(e))&&(s===undefined||jobStates.includes(s)||s==="unfinished"&&l)&&(
i===undefined||/^[0-9a-f]{16}$/.test(i));if(!d)throw new Refusal(422,"invalid_parameter",
"A filter needs a valid name, state or id.");if(o&&!e)throw new Refusal(422,"invalid_parameter","sequence needs queue.")
if(a&&(!e||o))throw new Refusal(422,"invalid_parameter","key needs queue, and no sequence.");const f=[c,u].filter(
e=>e!==undefined);const h=["completed","dead","cancelled"].includes(s??"completed");if(f.some(e=>!h||Number.isNaN(
timeOf(e)))){throw new Refusal(422,"invalid_parameter",
"endedAfter and endedBefore need a time, and a settled state or none.")}return{queue:e,type:n,state:s,tag:r,parent:i,
sequence:o,key:a,endedAfter:c,endedBefore:u}}function debounceTimesOf(e){const t=inMilliseconds(e.for,"for");return{
quiet:t,max:e.max?inMilliseconds(e.max,"max"):10*t}}function dueTimeOf({runAt:e,debounce:t,delay:n},s){
return e?Math.max(Date.parse(e),s):s+inMilliseconds(t?.for??n??0,"delay")}function startByOf({expiresIn:e,startBy:t},n){
if(t)return Math.max(Date.parse(t),n);return e?n+inMilliseconds(e,"expiresIn"):undefined}function backoffOf({backoff:e}
){const[t,n]=[e?.base,e?.max].map(e=>e==null?undefined:inMilliseconds(e,"backoff"));return{base:t??Math.min(
jobDefaults.base,n??Infinity),max:n??Math.max(jobDefaults.max,t??0)}}function pauseAfter(e,t){const{base:n,max:s
}=backoffOf(t);const r={fixed:1,linear:e,exponential:2**(e-1)}[t.backoff?.kind??"exponential"];return Math.min(n*r,s)}
const traceTagPrefix="tribe:trace:";function parseTrace(e){if(!e?.trimStart().startsWith("{")||!fitsTraceHeader(e)
)return undefined;try{const t=JSON.parse(e);const n=Object.values(t);return n.length&&n.every(e=>typeof e==="string"
)?t:undefined}catch{return undefined}}function withTrace(e,t,n=false){const s=t[traceHeaderName];if(!parseTrace(s)
)return e;const r=traceTagPrefix+s;const i=e.tags??[];const{onComplete:o,onDead:a}=e;const c=[o,a].reduce((e,t
)=>t?e+payloadBytesOf(t)+r.length:e,0);const u=c<=planBytesMax;return{...e,...i.length+Number(n)<jobTagsMax&&{tags:[r,
...i]},...u&&o&&{onComplete:withTrace(o,t,true)},...u&&a&&{onDead:withTrace(a,t,true)}}}const askedWithTrace=(e,t
)=>parseTrace(t)?{...e,headers:{...e.headers,[traceHeaderName]:t}}:e;function splitTrace(e){const t=e.tags??[];
const n=t[0]?.startsWith(traceTagPrefix)&&parseTrace(t[0].slice(traceTagPrefix.length));return n?{tags:t.slice(1),
trace:n}:{tags:t}}function withoutTrace(e){const{tags:t,trace:n}=splitTrace(e);const{tags:s,...r}=e;return{...n?{...r,
...t.length&&{tags:t}}:e,...e.onComplete&&{onComplete:withoutTrace(e.onComplete)},...e.onDead&&{onDead:withoutTrace(
e.onDead)}}}const stepBytesMax=4<<20;const repeatedBytesMax=1<<20;const resultBytesOf=e=>utf8Of(JSON.stringify(e)??""
).length;const tooManySteps=()=>new Refusal(409,"conflict",
"A job keeps up to 1,000 steps, and 4 MiB of names and results.");const waitEndAt=e=>({until:e,runAt:new Date(e
).toISOString()});function endWaitWith(e,t){t.state="notified";t.event=e.name;t.result=e.result}function endJoinWith(e,t
){t.state="notified";t.result=e}const isNotification=e=>e.state==="notified"&&!e.on&&!e.children;const mayBeSpawn=({
state:e,result:t})=>e==="done"&&/^\{"count":\d+\}$/.test(JSON.stringify(t)??"");const labelOf=e=>stepLabel(
e.state!=="done",e.name);const nameBytesOf=e=>utf8Of(e.name+(e.on?.join("\n")??"")).length;function notificationOf(e){
const{name:t,result:n}=JSON.parse(e);nameRule(t,"/name");if(resultBytesOf(n)>smallValueMax)throw new Refusal(422,
"invalid_body","/result has more than 64 KiB");return{name:t,result:n}}class ImitatedSteps{steps=new Map;bytes=0;list(){
return[...this.steps.values()]}save(e,t){const n=this.steps.get(stepLabel(false,e));return{step:n??this.put({name:e,
state:"done",result:t}),isNew:!n}}wait(e,n,s,{on:t,children:r}){if(n>s+delayMax)throw new Refusal(422,"invalid_body",
"A wait may last up to 3650 days.");const i=this.findWait(e,s);if(i&&i.children!==r)throw new Refusal(409,"conflict",
"Another kind of wait has this name.");if(t&&i?.state==="notified"&&!i.on)throw new Refusal(409,"conflict",
"This name was notified.");const o=({state:e,notifiedAt:t})=>e==="notified"&&t!==undefined&&Math.min(t,s)<=n;if(
i&&i.until===undefined){if(!o(i))this.dropNotification(i);return Object.assign(i,waitEndAt(n))}if(i)return i;const[a
]=this.list().filter(e=>o(e)&&t?.includes(e.name)).sort((e,t)=>e.notifiedAt-t.notifiedAt);const c=a?this.list().filter(
e=>e.event):[];if(c.reduce((e,t)=>e+resultBytesOf(t.result),0)>=repeatedBytesMax)throw tooManySteps();
const u=n>s?"waiting":"elapsed";const l=this.put({name:e,state:u,...waitEndAt(n),...t&&{on:t},...r&&{children:r}});if(a
)endWaitWith(a,l);return l}join(e,t,n,s){const r=!this.findWait(e,n);const i=this.wait(e,t,n,{children:true});if(s&&(
r||i.state==="waiting"))endJoinWith(s,i);return i}endJoins(e,t){const n=this.list().filter(e=>e.children&&this.findWait(
e.name,t).state==="waiting");for(const s of n)endJoinWith(e,s);return n.length>0}notify(t,e,n,s){const r=this.findWait(t
,n);if(r?.on)throw new Refusal(409,"conflict","This wait ends with one of its events.");if(r?.children
)throw new Refusal(409,"conflict","This wait ends with the job's children.");if(r&&r.state!=="waiting")return{step:r,
endsWait:false};if(s)throw new Refusal(409,"conflict","The job has ended.");const i=this.put({...r,name:t,
state:"notified",result:e,notifiedAt:n});const o=this.list().filter(e=>e.on?.includes(t)&&this.findWait(e.name,n
).state==="waiting");for(const a of o)endWaitWith(i,a);return{step:i,endsWait:r!==undefined||o.length>0}}hasOpenWait(t){
return this.list().some(e=>e.state==="waiting"&&e.until>t)}endOpenWaits(){for(const e of this.steps.values())if(
e.state==="waiting")e.state="elapsed"}forgetFrom(t,e){const n=this.list();const s=n.findIndex(
e=>e.name===t&&!isNotification(e));if(s<0){
const o="a step of this job, or a wait that no notification of its name has ended";throw new Refusal(422,"invalid_body",
`/from: expected ${o}`)}const r=n.slice(0,s).map(e=>e.event);const i=n.slice(s).filter(e=>!isNotification(e)&&(
e.state==="done"||!r.includes(e.name)));if(e&&i.some(mayBeSpawn)){throw new Refusal(422,"invalid_body",
"/from: the job would add its children again: name a step after its spawn")}for(const a of i){this.steps.delete(labelOf(
a));this.bytes-=nameBytesOf(a)+resultBytesOf(a.result)}}dropNotification(e){this.steps.delete(labelOf(e));
this.steps.set(labelOf(e),e);this.bytes-=resultBytesOf(e.result);e.state="elapsed";e.result=undefined}findWait(e,t){
const n=this.steps.get(stepLabel(true,e));if(n?.state==="waiting"&&n.until<=t)n.state="elapsed";return n}put(e){
const t=labelOf(e);const n=!this.steps.has(t);const s=this.bytes+resultBytesOf(e.result)+(n?nameBytesOf(e):0);if(
s>stepBytesMax||n&&this.steps.size>=stepsMax)throw tooManySteps();this.bytes=s;this.steps.set(t,e);return e}}
const storedBytesOf=({text:e,fields:t,step:n})=>lineBytesOf(e,JSON.stringify(t),n);class ImitatedLog{lines=[];bytes=0;
next=0;lease={first:0,attempt:0,startedAt:""};beginLease(e,t){this.lease={first:this.next,attempt:e,startedAt:new Date(t
).toISOString()}}append(s){const{first:r,...i}=this.lease;s?.lines.forEach((e,t)=>{const n=r+s.from+t;if(n<this.next
)return;this.lines.push({number:n,...i,...e});this.bytes+=storedBytesOf(e);this.next=n+1});while(this.bytes>logBytesMax
)this.bytes-=storedBytesOf(this.lines.shift())}page(t=0){const e=this.lines.filter(e=>e.number>=t);return{lines:e,
next:this.next,dropped:this.next-this.lines.length}}}const byId=(e,t)=>e.id<t.id?-1:1;const byTime=(e,t
)=>e.runAt-t.runAt||byId(e,t);const byPlace=(e,t)=>(e.place??e.runAt)-(t.place??t.runAt)||byId(e,t);const byTurn=(e,t
)=>e.keepsPlace||t.keepsPlace?Number(t.keepsPlace)-Number(e.keepsPlace)||byId(e,t):t.priority-e.priority||byPlace(e,t);
class TurnHeap{order;turns=[];indexes=new Map;constructor(e){this.order=e}get first(){return this.turns[0]}add(e){
this.settle(e,this.turns.push(e)-1)}remove(e){const t=this.indexes.get(e);if(t===undefined)return false;
this.indexes.delete(e);const n=this.turns.pop();if(n!==e)this.settle(n,t);return true}settle(e,t){const{turns:n,order:s
}=this;for(;;){const r=t-1>>1;const i=2*t+1;const o=i+1<n.length&&s(n[i+1],n[i])<0?i+1:i;const a=t>0&&s(e,n[r])<0;
const c=o<n.length&&s(n[o],e)<0;if(!a&&!c)return this.place(e,t);const u=a?r:o;this.place(n[u],t);t=u}}place(e,t){
this.turns[t]=e;this.indexes.set(e,t)}}class ImitatedTurns{turns=new Map;later=new TurnHeap(byTime);due=new Map;put(e){
this.remove(e.id);this.turns.set(e.id,e);this.later.add(e)}remove(e){const t=this.turns.get(e);this.turns.delete(e);if(
!t||this.later.remove(t))return;const n=this.due.get(t.type);const s=n.get(t.queue);s.remove(t);if(!s.first)n.delete(
t.queue)}next(e,t,n){while(this.later.first&&this.later.first.runAt<=e)this.makeDue(this.later.first);for(;;){const s=(
t??[...this.due.keys()]).flatMap(e=>this.heapsOf(e,n));const[r]=s.map(e=>e.first).sort(byTurn);if(!r||r.runAt<=e
)return r?.id;this.put(r)}}nextOfEachQueue(t,n){this.next(t,[]);const e=new Set(n.flatMap(e=>[...this.due.get(e)?.keys(
)??[]]));return[...e].flatMap(e=>this.next(t,n,e)??[])}heapsOf(e,t){const n=this.due.get(e);if(t===undefined)return[
...n?.values()??[]];const s=n?.get(t);return s?[s]:[]}makeDue(e){const t=this.due.get(e.type)??new Map;const n=t.get(
e.queue)??new TurnHeap(byTurn);this.due.set(e.type,t.set(e.queue,n));this.later.remove(e);n.add(e)}}let lastSerial=0;
const nextSerial=()=>(++lastSerial).toString(16).padStart(16,"0");const leaseOffers={accepts:["log","refund"],
resultMax:1<<20};const wrongState=()=>new Refusal(409,"conflict","The job's current state does not allow this.");
const keyIn=(e,...t)=>JSON.stringify([e,...t]);function replaceKeyOf(e,{type:t,debounce:n,replace:s}){const r=n?.key??s;
return r?keyIn(e,t,r):undefined}const isOneAtATime=({given:e})=>Boolean(e.debounce??e.replace);
const priorityOf=e=>e.given.priority??jobDefaults.priority;
const attemptsMaxOf=e=>e.given.maxAttempts??jobDefaults.maxAttempts;const turnOf=e=>({id:e.id,queue:e.queue,
type:e.given.type,priority:priorityOf(e),runAt:e.runAt,keepsPlace:e.keepsPlace??false});
const deadlineToStart=e=>e.attempts.length&&e.steps.list().length?undefined:e.startBy;const yieldsToNewer=e=>Boolean(
e.isSuperseded)&&!e.steps.list().length;const isUnfinished=e=>e.state==="waiting"||e.state==="leased";
function hasEndedWithin(e,t,n){if(!t&&!n)return true;const s=isUnfinished(e)?NaN:e.finishedAt;return(!t||s>=Date.parse(t
))&&(!n||s<Date.parse(n))}const isInLine=e=>e.state==="waiting"&&!e.isBehind;
const isReleased=e=>e.state==="waiting"&&e.attempts.at(-1)?.outcome==="released";function sequenceOf({given:e}){
const t=sequenceKeyOf(e);return t===undefined?undefined:{key:t,onDead:Object(e.sequence).onDead??"block"}}
const isBlocking=e=>e.state==="dead"&&sequenceOf(e)?.onDead==="block";const isCancellable=e=>isUnfinished(e
)||isBlocking(e);function noteOutcome(e,t,n){const s=n.error??(n.reason&&{class:"",message:n.reason,detail:""});
Object.assign(e.attempts.at(-1),{outcome:t},s&&{error:s});if(t!=="released"||e.attempts.at(-2)?.outcome!=="released"
)return;if(e.stepCounts[0]===e.steps.list().length)e.attempts.splice(-2,1)}function saveStep(e,t,n){
const s=e.steps.save(t,n);if(s.isNew){e.attempt=1;e.attempts.at(-1).number=1;e.savedWith=e.token}return s}
function childCountsOf({childStates:e}){const{waiting:t=0,leased:n=0,completed:s=0,dead:r=0,cancelled:i=0}=e??{};return{
unfinished:t+n,completed:s,dead:r,cancelled:i}}function joinResultOf(e){const{unfinished:t,...n}=childCountsOf(e);
return t?undefined:n}function descendantsOf(e){const t=[e];for(const{children:n=[]}of t){for(const s of n)t.push(s)}
return t.slice(1)}const fieldsOf=e=>({id:e.id,queue:e.queue,type:e.given.type,payload:e.given.payload??null,
...splitTrace(e.given),attempt:e.attempt,maxAttempts:attemptsMaxOf(e),priority:priorityOf(e),enqueuedAt:new Date(
e.enqueuedAt),...e.cancelReason&&{[e.cancelReason]:true}});function shownParts(e){const{type:t,payload:n=null,queue:s,
tags:r=[],...i}=JSON.parse(JSON.stringify(e));const o=r?.filter(e=>e!==typedTag);const a={...i,...o?.length&&{tags:o}};
return{type:t,payload:payloadOf({payload:n,tags:r}),options:a}}const shownLines=({id:s,given:r,log:e})=>e.page(
).lines.map(({number:e,startedAt:t,...n})=>({id:s,type:r.type,...n}));function shownJob({id:e,queue:t,given:n,
idempotencyKey:s,runAt:r,attempt:i}){const{type:o,payload:a,options:c}=shownParts(withoutTrace(n));const{trace:u
}=splitTrace(n);const l={...c,...s&&{idempotencyKey:s}};return{id:e,type:o,payload:a,queue:t,options:l,runAt:new Date(r
),attempt:i,...u&&{trace:u}}}const uniqueKeyOf=({queue:e,given:t})=>keyIn(e,t.type,t.unique.key);
function checkIdempotencyKey(e,t){if(!isJobName(e))throw new Refusal(422,t,"An Idempotency-Key has 1 to 512 bytes.")}
class ImitatedKeys{now;uniqueKeys=new Map;replaceKeys=new Map;idempotencyKeys=new Map;constructor(e){this.now=e}once(e,t
,n,s,r){const[i,o]=[keyIn(e,n.type,t),JSON.stringify(n)];const a=this.idempotencyKeys.get(i);if(a&&this.now()<a.until){
if(a.body===o)return a.answer;throw new Refusal(422,"idempotency_key_reused",
"This Idempotency-Key was already used with a different body.")}const c=r();this.idempotencyKeys.set(i,{body:o,answer:c,
until:this.now()+inMilliseconds(s,"keyFor")});return c}uniqueHolder(e,{type:t,unique:n}){const s=n&&this.uniqueKeys.get(
keyIn(e,t,n.key));return s&&this.now()<s.until?s.job:undefined}replaceable(e,t){const n=this.replaceKeys.get(
replaceKeyOf(e,t)??"");return n?.state==="waiting"&&!n.attempts.length?n:undefined}isTakenOver(e){if(isUnfinished(e)
)return yieldsToNewer(e);if(isBlocking(e))return false;return Boolean(e.isSuperseded)||(this.uniqueHolder(e.queue,
e.given)??e)!==e}noteNew(e){this.takeUniqueKey(e);const t=replaceKeyOf(e.queue,e.given);if(!t)return;
const n=this.replaceKeys.get(t);if(n)n.isSuperseded=true;this.replaceKeys.set(t,e)}noteStart(e){if(
e.given.unique?.until==="started")this.freeUniqueKey(e)}noteEnd(e){if(e.given.unique?.until!=="window"&&!isBlocking(e)
)this.freeUniqueKey(e)}noteRetry(e){e.isSuperseded=false;if(isUnfinished(e))return;this.takeUniqueKey(e);
const t=replaceKeyOf(e.queue,e.given);if(t&&!this.replaceKeys.has(t))this.replaceKeys.set(t,e)}takeUniqueKey(e){const{
unique:t}=e.given;if(!t||this.uniqueHolder(e.queue,e.given))return;const n=e.enqueuedAt+inMilliseconds(
t.window??Infinity,"window");this.uniqueKeys.set(uniqueKeyOf(e),{job:e,until:n})}freeUniqueKey(e){if(this.uniqueHolder(
e.queue,e.given)===e)this.uniqueKeys.delete(uniqueKeyOf(e))}}const holdTime={min:2e3,max:6e5};
const lineNameOf=e=>replaceKeyOf(e.queue,e.given)??keyIn(e.queue,sequenceOf(e)?.key??"");const byAdmissionAndId=(e,t
)=>Number(e.isBehind)-Number(t.isBehind)||(e.id<t.id?-1:1);class ImitatedSequences{host;lines=new Map;holds=new Map;
nextHoldEnd=Infinity;touched=new Set;constructor(e){this.host=e}list(e,t){return[...this.lines.get(keyIn(e,t))??[]]}
standingOf(e){const t=lineNameOf(e);const[n]=this.holds.get(t)??this.lines.get(t)??[];return{sequence:sequenceOf(e),
behind:e.isBehind?n.id:undefined}}isOvertaken(e){return Boolean(e.given.sequence)&&!this.lines.get(lineNameOf(e))?.has(e
)}isOutdated(t){return isOneAtATime(t)&&[...this.lines.get(lineNameOf(t))??[]].some(e=>e.id>t.id)}maybeJoin(e){
const t=lineNameOf(e);const n=this.lines.get(t)??new Set;if(n.has(e)||!e.given.sequence&&!isOneAtATime(e))return;
e.isBehind=n.size>0||this.holds.has(t);this.lines.set(t,n.add(e));this.touched.add(t);if(isOneAtATime(e))this.sortLine(t
)}noteChange(e){const t=lineNameOf(e);const n=this.lines.get(t);if(!n?.has(e))return;this.touched.add(t);if(
e.state==="waiting"||e.state==="leased"||isBlocking(e))return;e.isBehind=false;n.delete(e);if(!n.size)this.lines.delete(
t)}maybeHold(e){const t=lineNameOf(e);const[n]=this.lines.get(t)??[];if(n!==e)return;const s=this.host.now();const r=s+(
e.state==="leased"?holdTime.max:holdTime.min);const i=this.holds.get(t)??[];i.push({id:e.id,token:e.token,since:s,
until:r});this.holds.set(t,i);this.nextHoldEnd=Math.min(this.nextHoldEnd,r)}shortenHold(t,n){const e=this.holds.get(
lineNameOf(t))?.find(e=>e.id===t.id&&e.token===n);if(!e)return;e.until=e.since+holdTime.min;this.nextHoldEnd=Math.min(
this.nextHoldEnd,e.until)}endHoldsOf(t){this.keepHolds(lineNameOf(t),e=>e.id!==t.id)}admit(){this.endDueHolds();for(
const e of this.touched){this.touched.delete(e);const[t,n]=this.lines.get(e)??[];if(t?.isBehind)this.maybeLetIn(t,e
);else if(t&&n&&isOneAtATime(t))this.reviewFirst(t,n)}}endDueHolds(){const t=this.host.now();if(t<this.nextHoldEnd
)return;for(const e of this.holds.keys())this.keepHolds(e,e=>e.until>t);this.nextHoldEnd=[...this.holds.values()].flat(
).reduce((e,t)=>Math.min(e,t.until),Infinity)}keepHolds(e,t){const n=this.holds.get(e)?.filter(t)??[];if(n.length
)this.holds.set(e,n);else if(this.holds.delete(e))this.touched.add(e)}maybeLetIn(e,t){if(this.holds.has(t))return;if(
this.host.isTooLate(e))return this.host.cancel(e,"expired");e.isBehind=false;this.host.noteChange(e)}reviewFirst(e,t){
if(e.token){if(this.isOutdated(e)&&this.isReplaceable(e))this.host.cancel(e,"replaced")}else if(t.id<e.id){
e.isBehind=true;this.sortLine(lineNameOf(e));this.host.noteChange(e)}}isReplaceable(e){if(
e.state!=="waiting"||e.runAt<=this.host.now())return false;const t=e.steps.list();const n=t.filter(
e=>e.state==="waiting");return!t.length||isReleased(e)&&n.length>0&&!n.some(e=>e.children)}sortLine(e){this.lines.set(e,
new Set([...this.lines.get(e)].sort(byAdmissionAndId)))}}const costOf=e=>e.given.limit?.cost??1;const givenNumbers=({
concurrency:e,rate:t})=>({...e&&{concurrency:e},...t&&{rate:t}});class ImitatedLimitKey{running=new Set;freed=[];now;
fromJobs={};override;starts=[];lastStartAt;constructor(e){this.now=e}get numbers(){return givenNumbers({
...this.fromJobs,...this.override})}adopt(e){const t=this.period();this.fromJobs=givenNumbers(e);if(this.period()!==t
)this.starts=[]}change(e){this.starts=this.recentStarts();const t={...this.override,...e};const n=givenNumbers(t);
const s=Boolean(t.paused);const r=!s&&!n.concurrency&&!n.rate;this.override=r?undefined:{...n,paused:s,by:"test",
at:new Date(this.now()).toISOString()}}holdOf(e){if(this.override?.paused)return"pause";if(this.running.size>=(
this.numbers.concurrency??Infinity))return"concurrency";return this.rateOpensFor(e)===undefined?null:"rate"}noteStart(e
){this.running.add(e);this.lastStartAt=this.now();this.starts=this.recentStarts();if(this.numbers.rate)this.starts.push(
{token:e.token,at:this.now(),cost:costOf(e)})}refund(t){this.starts=this.starts.filter(({token:e})=>e!==t.token)}
details(e,t,n,s){const{numbers:r,override:i,lastStartAt:o}=this;const a=t>0||this.running.size>0||this.spent()>0;if(
!a&&!i)return undefined;const c=i?.paused??false;const u=c?"pause":s[0]?this.holdOf(s[0]):null;const l=s.reduce((e,t
)=>Math.min(e,t.runAt),Infinity);return{key:e,...r,paused:c,...i&&{override:i},fromJobs:this.fromJobs,
running:this.running.size,ready:n,held:s.length,...r.rate&&{spent:this.spent()},longestWait:s.length?spanText(this.now(
)-l):null,heldBy:u,...o&&{lastStartAt:new Date(o).toISOString()},...u==="rate"&&{heldUntil:new Date(this.rateOpensFor(s[
0])).toISOString()}}}rateOpensFor(e){const t=this.numbers.rate?.count??Infinity;let n=this.spent()+Math.min(Math.max(
costOf(e),1),t)-t;if(n<=0)return undefined;return this.recentStarts().find(({cost:e})=>(n-=e)<=0).at+this.period()}
spent(){return this.recentStarts().reduce((e,{cost:t})=>e+t,0)}recentStarts(){const t=this.now()-this.period();
return this.starts.filter(({at:e})=>e>t)}period(){return inMilliseconds(this.numbers.rate?.per??0,"per")}}
const byMoment=(e,t)=>e[0]-t[0]||e[1]-t[1];const lineOf=({queue:e,given:t})=>keyIn(e,t.limit?.key??"");
const turnInLineOf=e=>({...turnOf(e),queue:lineOf(e),...e.given.limit&&{place:e.place??e.runAt}});class ImitatedLimits{
now;keys=new Map;lines=new ImitatedTurns;waiting=new Map;adopted=new WeakSet;changeCount=0;routes={
"GET /v1/queues/*/limits/*":(e,t,n)=>{const s=this.detailsOf(t,n);if(!s)throw new Refusal(404,"not_found",
"This key has neither an unfinished job nor an override.");return answerWith(200,s)},"PUT /v1/queues/*/limits/*":({
body:e},t,n)=>{this.change(t,n,JSON.parse(e));return answerWith(200)},"DELETE /v1/queues/*/limits/*":(e,t,n)=>{
this.change(t,n,{concurrency:null,rate:null,paused:false});return answerWith(204)}};constructor(e){this.now=e}
noteChange(e){const t=++this.changeCount;this.waiting.delete(e.id);this.lines.remove(e.id);if(isInLine(e)){
this.waiting.set(e.id,{job:e,due:[e.runAt,t],wasPassed:false});this.lines.put(turnInLineOf(e))}const n=this.keyOf(e);if(
!n)return;if(!this.adopted.has(e.given))n.adopt(e.given.limit);this.adopted.add(e.given);
const s=e.state!=="leased"&&n.running.delete(e);if(s&&n.numbers.concurrency)n.freed.push([this.now(),t])}takeSlot(e){
const t=this.keyOf(e);if(this.slotFreedFor(e))t?.freed.shift();t?.noteStart(e)}refund(e){this.keyOf(e)?.refund(e)}
isHeld(e){const t=this.keyOf(e);return t!==undefined&&[e,this.firstBeside(e)].some(e=>t.holdOf(e))}choose(e,t,n){if(
!e.given.limit)return e;const s=!this.isHeld(this.firstBeside(e,t))?e:this.firstsOfLines(t,n).sort((e,t)=>byTurn(turnOf(
e),turnOf(t))).find(e=>!this.isHeld(e));if(!s?.given.limit)return s;const r=this.passerOf(s,t);this.waiting.get(s.id
).wasPassed=r!==undefined;return r??this.firstBeside(s,t)}firstBeside(e,t){return this.waiting.get(this.lines.next(
this.now(),t,lineOf(e))).job}firstsOfLines(e,t){return this.lines.nextOfEachQueue(this.now(),e).map(e=>this.waiting.get(
e).job).filter(e=>e.queue===(t??e.queue))}passerOf(t,e){const n=this.waiting.get(t.id);if(
n.wasPassed||t.keepsPlace||this.turnMomentOf(t)===n.due)return undefined;const s=(e,t)=>byMoment(this.turnMomentOf(e),
this.turnMomentOf(t))<0;const r=this.firstsOfLines(e,t.queue).filter(e=>e.given.limit&&priorityOf(e)===priorityOf(t)
).reduce((e,t)=>s(t,e)&&!this.isHeld(t)?t:e,t);return lineOf(r)===lineOf(t)?undefined:r}turnMomentOf(e){const{due:t
}=this.waiting.get(e.id);const n=this.slotFreedFor(e);return n&&byMoment(n,t)>0?n:t}slotFreedFor(e){const t=this.keyOf(e
);if(!t)return undefined;return t.running.size+t.freed.length>=(t.numbers.concurrency??Infinity)?t.freed[0]:undefined}
change(e,t,n){checkLimitChange(t,n);this.keyNamed(keyIn(e,t)).change(n)}detailsOf(e,t){const n=keyIn(e,t);const s=[
...this.waiting.values()].map(({job:e})=>e).filter(e=>lineOf(e)===n);const r=s.filter(e=>e.runAt<=this.now());
const i=r.filter(e=>this.isHeld(e)).sort((e,t)=>byTurn(turnInLineOf(e),turnInLineOf(t)));return this.keys.get(n
)?.details(t,s.length,r.length-i.length,i)}keyOf(e){return e.given.limit?this.keyNamed(lineOf(e)):undefined}keyNamed(e){
if(!this.keys.has(e))this.keys.set(e,new ImitatedLimitKey(this.now));return this.keys.get(e)}}const imitatedJobsMax=1e5;
const attemptsShownMax=10;const jobWaitMax=6e4;function imitatedJobs({now:l,waitFor:c}){const h=new Map;
const r=new ImitatedTurns;const a=new ImitatedKeys(l);const i=new ImitatedLimits(l);const o=(e,t=l())=>t>=(
deadlineToStart(e)??Infinity);const p=new ImitatedSequences({now:l,isTooLate:o,cancel:cancel,noteChange:e=>setState(e,
e.state)});function setState(e,t){const{parent:n}=e;if(n){n.childStates[e.state]--;n.childStates[t]++}e.state=t;
p.noteChange(e);if(isInLine(e))r.put(turnOf(e));else r.remove(e.id);i.noteChange(e)}function waitUntilDue(e,t){e.runAt=t
setState(e,"waiting")}function maybeReplace(e,t){const n=a.replaceable(e,t);if(!n)return undefined;const s=dueTimeOf(t,
l());const r=t.debounce?n.enqueuedAt+debounceTimesOf(t.debounce).max:Infinity;const i=n.runAt>l()||t.replace&&s>l();
n.given=t;waitUntilDue(n,i?Math.min(s,r):n.runAt);n.startBy=startByOf(t,Math.max(n.runAt,l()));return n}
function checkRoomFor(e){if(h.size+e>imitatedJobsMax)throw notImitated(`more than ${imitatedJobsMax} jobs`)}
function add(e,t,n){checkRoomFor(1);const s=l();const r=dueTimeOf(t,s);const i={id:nextSerial(),queue:e,given:t,
idempotencyKey:n,state:"waiting",enqueuedAt:s,runAt:r,startBy:startByOf(t,r),attempt:0,attempts:[],
steps:new ImitatedSteps,log:new ImitatedLog};h.set(i.id,i);p.maybeJoin(i);setState(i,"waiting");a.noteNew(i);return i}
function maybeAbsorb(e,t){const n=a.uniqueHolder(e,t);if(!n||n.state==="dead"||n.given.unique.until==="window")return n;
if(n.state==="waiting"&&o(n)){cancel(n,"expired");return undefined}const s=startByOf(t,dueTimeOf(t,l()));
n.startBy&&=s&&Math.max(s,n.startBy);return n}function enqueue(e,t,n){const s=e.queue??jobDefaults.queue;
const r=withTrace(e,t);const i=maybeAbsorb(s,r)??maybeReplace(s,r);return i?{id:i.id,duplicate:true}:{id:add(s,r,n).id}}
function enqueueOnce(t,n,{headers:s,query:e}){const r=e.get("keyFor");return a.once(t.queue??jobDefaults.queue,n,t,
r??"24h",()=>{const e=enqueue(t,s,r||n.endsWith(fillerKeyEnd)?undefined:n);return answerWith(e.duplicate?200:202,e)})}
function enqueueOne(e){const t=JSON.parse(e.body);const n=e.headers["Idempotency-Key"];checkJob(t,l());
checkIdempotencyKey(n,"invalid_parameter");return enqueueOnce(t,n,e)}function enqueueBatch(n){const e=JSON.parse(n.body)
const{jobs:t,keys:s,traces:r}=e;t.forEach((e,t)=>checkJob(e,l(),`/jobs/${t}`));s?.forEach(e=>checkIdempotencyKey(e,
"invalid_body"));checkRoomFor(t.length);if(!s)return answerWith(202,{results:t.map(e=>enqueue(e,n.headers))});
const i=t.map((e,t)=>batchResultOf(()=>enqueueOnce(e,s[t],askedWithTrace(n,r?.[t]))));const o=i.find(e=>e.problem);
return answerWith(o?.status??202,{...o?.problem,results:i})}function maybeDiscard(e){const t=yieldsToNewer(e
)?"replaced":o(e)?"expired":undefined;if(t)cancel(e,t);return t!==undefined}function nextDue(e,t){for(;;){p.admit();
const n=h.get(r.next(l(),e,t)??"");const s=n&&i.choose(n,e,t);if(!s||!maybeDiscard(s))return s}}function lease(e){
e.token=nextSerial();e.place??=e.runAt;i.takeSlot(e);a.noteStart(e);setState(e,"leased");e.keepsPlace=false;
e.stepCounts=[...e.stepCounts??[],e.steps.list().length].slice(-2);e.attempts=[...e.attempts,{number:++e.attempt,
outcome:"running"}].slice(-attemptsShownMax);e.log.beginLease(e.attempt,l());const{limit:t,timeout:n}=e.given;
return JSON.parse(JSON.stringify({...fieldsOf(e),token:e.token,limitKey:t?.key,...leaseOffers,...n&&{timeout:spanText(
inMilliseconds(n,"timeout"))}}))}function stateOf(e){if(e.state!=="waiting")return e.state;if(e.isBehind)return"held";
if(e.runAt<=l())return i.isHeld(e)?"held":"ready";return e.attempts.at(-1)?.outcome==="failed"?"retrying":"scheduled"}
function stateTimeOf(e){if(["ready","held","leased"].includes(stateOf(e)))return{};return e.state==="waiting"?{
runAt:new Date(e.runAt)}:{finishedAt:new Date(e.finishedAt)}}function isAsSeen(e,t){const{runAt:n,finishedAt:s
}=stateTimeOf(e);return t.state===stateOf(e)&&t.at===(n??s)?.toISOString()}function known(e){const t=h.get(e);if(!t
)throw new Refusal(404,"not_found","There is no such job.");return t}function end(e,t,n){setState(e,t);e.finishedAt=l();
e.keepsPlace=false;e.place=undefined;a.noteEnd(e);if(e.parent)maybeWake(e.parent);const s={completed:e.given.onComplete,
dead:e.given.onDead,cancelled:undefined}[t];if(!s)return;const r={payload:s.payload??null,parent:{id:e.id,state:t,
attempt:e.attempt,...n}};add(e.queue,{...s,payload:r,tags:[...s.tags??[],`parent:${e.id}`]})}function cancel(e,t){if(
e.state==="leased")e.attempts.at(-1).outcome="cancelled";e.cancelReason=t;end(e,"cancelled")}function maybeWake(e){if(
e.state==="completed"||e.state==="cancelled")return;const t=joinResultOf(e);if(t&&e.steps.endJoins(t,l())&&isReleased(e)
)d(e,0)}function addChildren(e,t){e.children??=[];e.childStates??={waiting:0,leased:0,completed:0,dead:0,cancelled:0};
for(const n of t){const s=add(e.queue,{...n,tags:[...n.tags??[],`parent:${e.id}`]});s.parent=e;e.children.push(s);
e.childStates.waiting++}}function matching(e){const{queue:t,type:n,state:s,tag:r,parent:i,sequence:o,key:a,endedAfter:c,
endedBefore:u}=filtersOf(e);const l=s==="unfinished";const d=i?h.get(i)?.children??[]:undefined;const f=o?d?[]:p.list(t,
o):d??[...h.values()];return f.filter(e=>e.queue===(t??e.queue)&&e.given.type===(n??e.given.type)&&(
!a||e.given.limit?.key===a)&&hasEndedWithin(e,c,u)&&(l?isUnfinished(e):!s||stateOf(e)===s)&&(!r||e.given.tags?.includes(
r)))}const u=e=>({...fieldsOf(e),...stateTimeOf(e),...p.standingOf(e),state:stateOf(e),result:e.result});
function listed(e){const t=stateOf(e);const n=t==="dead"||t==="retrying"?e.attempts.at(-1)?.error:undefined;const s=n?{
class:n.class,message:n.message}:null;return{...u(e),lastError:s,trace:undefined}}function heldWith(e,t){const{token:n,
log:s}=JSON.parse(e);const r=known(t);if(r.token===n)r.log.append(s);const i=r.state==="cancelled"&&r.token===n;if(i
)throw new Refusal(409,"job_cancelled","The job has been cancelled.");if(r.state!=="leased"||r.token!==n
)throw new Refusal(409,"lease_lost","The lease has ended.");return r}const e=(r,i)=>({body:e},t)=>{const n=JSON.parse(e)
if(r!=="running")p.shortenHold(known(t),n.token);const s=heldWith(e,t);noteOutcome(s,r,n);i(s,n);return answerWith(200,{
state:stateOf(s)})};const d=(e,t)=>waitUntilDue(e,l()+t);function putBackOrExpire(e,t){if(o(e,l()+t))cancel(e,"expired"
);else d(e,t)}const s=e=>stateOf(e)==="scheduled"&&e.steps.hasOpenWait(l());function reasonToSpare(e,t,n){if(
e.state==="completed"&&!n)return"The job has completed.";if(!t&&s(e))return"The job is in one of its waits.";if(
p.isOvertaken(e))return"Its sequence has gone on, so later jobs may have run.";return a.isTakenOver(e
)?"A newer job has taken its key.":undefined}function notify(e,{name:t,result:n}){const{step:s,endsWait:r
}=e.steps.notify(t,n,l(),["completed","cancelled"].includes(e.state));if(r&&isReleased(e))d(e,0);return answerWith(200,s
)}function cancelWithChildren(e,t){const n=t.get("children")==="false"?[]:descendantsOf(e).filter(isUnfinished);if(
t.has("force"))p.endHoldsOf(e);else p.maybeHold(e);if(isCancellable(e))cancel(e);for(const s of n)cancel(s);
return n.length}const f={...i.routes,"POST /v1/jobs":enqueueOne,"POST /v1/jobs/batch":enqueueBatch,
async"POST /v1/queues/*/lease"({body:e,signal:t},n){const s=JSON.parse(e);checkLease(s);const{types:r,max:i,wait:o}=s;
const a=await c(()=>{const t=[];for(let e;t.length<i&&(e=nextDue(r,n));)t.push(lease(e));return t.length?t:undefined},
inMilliseconds(o,"wait"),t);return answerWith(200,{jobs:a??[]})},"GET /v1/queues/*":(e,t)=>answerWith(200,{name:t,
paused:false}),"POST /v1/jobs/*/extend":e("running",(e,{progress:t})=>{e.progress=t??e.progress}),
"POST /v1/jobs/*/complete":e("completed",(e,{result:t})=>{e.result=t;end(e,"completed",{result:t??null})}),
"POST /v1/jobs/*/fail":e("failed",(e,{error:t,retry:n,retryIn:s,retryAfter:r=0})=>{if(
n===false||e.attempt>=attemptsMaxOf(e))return end(e,"dead",{error:t});if(!e.steps.list().length&&p.isOutdated(e)
)return cancel(e,"replaced");const i=Math.max(pauseAfter(e.attempt,e.given),inMilliseconds(r,"retryAfter"));
putBackOrExpire(e,s?inMilliseconds(s,"retryIn"):i)}),"POST /v1/jobs/*/release":e("released",(e,{retryIn:t=0,refund:n}
)=>{e.attempt--;const s=inMilliseconds(t,"retryIn");e.keepsPlace=s===0&&e.savedWith===e.token;if(n)i.refund(e);if(
s===0&&!e.keepsPlace)e.place=undefined;putBackOrExpire(e,s)}),"POST /v1/jobs/settle"(s){const e=JSON.parse(s.body
).settlements.map(({id:e,outcome:t,...n})=>batchResultOf(()=>f[`POST /v1/jobs/*/${t}`]({...s,body:JSON.stringify(n)},e))
);return answerWith(200,{results:e})},"GET /v1/jobs/*/steps":(e,t)=>answerWith(200,{steps:known(t).steps.list()}),
"GET /v1/jobs/*/log":({query:e},t)=>answerWith(200,{...known(t).log.page(Number(e.get("from"))),state:stateOf(known(t))}
),"POST /v1/jobs/*/step"({body:e},t){const{name:n,result:s}=JSON.parse(e);return answerWith(200,saveStep(heldWith(e,t),n
,s).step)},"POST /v1/jobs/*/children"({body:e,headers:t},n){const{name:s,jobs:r}=JSON.parse(e);const i=heldWith(e,n);
checkChildren(r,i.queue,l());checkRoomFor(r.length);const{step:o,isNew:a}=saveStep(i,s,{count:r.length});if(a
)addChildren(i,r.map(e=>withTrace(e,t,true)));return answerWith(200,o)},"POST /v1/jobs/*/wait"({body:e},t){const{name:n,
delay:s,runAt:r,on:i,children:o}=JSON.parse(e);const a=heldWith(e,t);const c=r?Date.parse(r):l()+inMilliseconds(s,
"delay");const u=o?a.steps.join(n,c,l(),joinResultOf(a)):a.steps.wait(n,c,l(),{on:i});if(u.state==="waiting"){
noteOutcome(a,"released",{});a.attempt--;waitUntilDue(a,u.until)}return answerWith(200,u)},"POST /v1/jobs/*/notify":({
body:e},t)=>notify(known(t),notificationOf(e)),"POST /v1/jobs/notify"({body:e,query:t}){const n=notificationOf(e);
const s={unfinished:0,notified:0,notifiedFinished:0};for(const r of matching(t)){const{state:i}=Object(batchResultOf((
)=>notify(r,n)));if(isUnfinished(r))s.unfinished++;if(i==="notified")s[isUnfinished(r)?"notified":"notifiedFinished"]++}
return answerWith(200,{...s,next:null})},"GET /v1/jobs"({query:e}){const t=matching(e).map(listed);return answerWith(200
,{items:e.has("sequence")?t:t.reverse(),next:null})},"GET /v1/jobs/*"({query:e},t){if(inMilliseconds(e.get("wait")??0,
"wait")>jobWaitMax){throw new Refusal(422,"invalid_parameter","wait may be up to a minute")}const n=known(t);if(e.has(
"wait")&&isUnfinished(n))throw notImitated("waiting for a job to end");const s=deadlineToStart(n);return answerWith(200,
{...u(n),attempts:n.attempts,progress:n.progress,...s&&{startBy:new Date(s)},...isOneAtATime(n)&&{oneAtATime:true},
...n.children&&{children:childCountsOf(n)}})},"POST /v1/jobs/*/cancel"({query:e},t){const n=known(t);const s=e.get(
"children");const r=cancelWithChildren(n,e);if(n.state!=="cancelled"&&!r&&s!=="true")throw wrongState();
return answerWith(200,{state:n.state,...s!=="false"&&{cancelledChildren:r}})},"POST /v1/jobs/cancel"({query:e}){
const t=matching(e);const n=t.filter(isCancellable).length;for(const s of t.reverse())cancelWithChildren(s,e);
return answerWith(200,{jobs:n,next:null,parents:[]})},"POST /v1/jobs/*/retry"({body:e,query:t},n){const{seen:s,from:r
}=retryRequestOf(e);const i=known(n);if(i.state==="leased"||i.isBehind||s&&!isAsSeen(i,s))throw wrongState();
const o=t.get("force")==="true"?undefined:reasonToSpare(i,r,t.has("completed"));if(o)throw new Refusal(409,"job_spared",
o);if(r)i.steps.forgetFrom(r,Boolean(i.children));if(isReleased(i))i.steps.endOpenWaits();if(i.state!=="waiting"){
i.attempt=0;i.token=undefined;i.result=undefined}i.startBy=undefined;i.cancelReason=undefined;a.noteRetry(i);
p.maybeJoin(i);if(i.state!=="waiting"||i.runAt>l())d(i,0);return answerWith(200)}};function withAdmission(e){p.admit();
const t=e();p.admit();return t}return{routes:Object.fromEntries(Object.entries(f).map(([e,t])=>[e,(...e)=>withAdmission(
()=>t(...e))])),waiting:()=>withAdmission(()=>[...h.values()].filter(e=>e.state==="waiting").map(shownJob)),lines:()=>[
...h.values()].flatMap(shownLines),leaseNext(e,t){const n=nextDue(e,t);return n&&{leased:lease(n),shown:shownJob(n),
isDead:()=>n.state==="dead"}}}}const eventBytesMax=16<<10;const eventKeyBytesMax=512;const eventKeyTime=864e5;
const grantChannelsMax=32;const grantTimeMax="1h";const imitatedRecordsMax=1e5;function imitatedChannels({now:a}){
const c=[];const i=[];const s=[];const u=new Map;function record(e,t){const n=c.length+i.length+s.length;if(
n>=imitatedRecordsMax)throw notImitated(`more than ${imitatedRecordsMax} events, grants and revocations`);e.push(t);
return`${Math.floor(a())}-${n}`}const e={"POST /v1/channels/*/events"({body:e,headers:t},n){const s=t["Idempotency-Key"]
if(utf8Of(e).length>eventBytesMax){throw new Refusal(413,"payload_too_large",
`The event has more than ${eventBytesMax} bytes.`)}if(s.length>eventKeyBytesMax){throw new Refusal(422,
"invalid_parameter",`Idempotency-Key has more than ${eventKeyBytesMax} bytes.`)}const r=JSON.stringify([n,s]);
const i=u.get(r);if(i&&a()<=i.until){if(i.body!==e)throw new Refusal(422,"idempotency_key_reused",
"This key was used with other data.");return answerWith(200,{id:i.id})}const o=record(c,{channel:n,data:JSON.parse(e)});
u.set(r,{id:o,body:e,until:a()+eventKeyTime});return answerWith(200,{id:o})},"POST /v1/channels/*/revoke":(e,t
)=>answerWith(200,{id:record(s,t)}),"POST /v1/grants"({body:e}){const{channels:t,ttl:n="30m"}=JSON.parse(e);
const s=inMilliseconds(n,"ttl");if(t.length<1||t.length>grantChannelsMax){throw new Refusal(422,"invalid_body",
`/channels must have 1 to ${grantChannelsMax} names`)}spanBetween("1ms",grantTimeMax)(n,"/ttl");const r=new Date(a()+s);
record(i,{channels:t,expiresAt:r});return answerWith(200,{grant:randomName(),expiresAt:r})}};return{events:c,grants:i,
revocations:s,routes:e}}const imitatedWaitsMax=1e4;function testClock(){let t=0;let i=false;const o=[];const a=(
)=>Date.now()+t;function wake(){for(const e of o.splice(0))e()}return{now:a,wake:wake,async waitFor(e,t,n){const s=a()+t
while(!i&&!n?.aborted){const r=e();if(r!==undefined||a()>=s)return r;if(o.length>=imitatedWaitsMax)throw notImitated(
`more than ${imitatedWaitsMax} requests that wait`);n?.addEventListener("abort",wake);await new Promise(e=>o.push(e));
n?.removeEventListener("abort",wake)}return undefined},advance(e){t+=e;wake()},end(){i=true;wake()}}}
function imitatedBreakers({now:t}){const n=new Map;const r=new Set;function named(e){if(!n.has(e))n.set(e,ownBreaker(t))
return n.get(e)}return{setBreaker(e,t){n.delete(e);if(t)r.add(e);else r.delete(e)},routes:{
"POST /v1/breakers/*/acquire"(e,t){if(r.has(t))return answerWith(200,{allow:false,state:"forced_open"});const{allow:n,
isProbe:s}=named(t).acquire();return answerWith(200,{allow:n,state:!n?"open":s?"half_open":"closed"})},
"POST /v1/breakers/*/report"({body:e},t){for(const{outcome:n,status:s}of JSON.parse(e).reports){if(n!=="ignored"||s
)named(t).note(n==="failure"&&!isCallerError({status:s}))}return answerWith(204)}}}}function imitatedSchedules({now:d}){
const f=new Map;function checkIsNotDoubled(t,n){const e=[...f.values()].find(e=>e.id===t&&e.type===n);if(!e)return;
const s=`The queue '${e.queue}' has a schedule with this id and job type. `+"Delete that one, or keep both with alsoInOtherQueues."
throw new Refusal(409,"conflict",s,{queue:e.queue})}const e={"PUT /v1/queues/*/schedules/*"({body:e,query:t},n,s){const{
cron:r,timeZone:i="UTC",job:o,...a}=JSON.parse(e);checkSchedule(o,a,d());if(!f.has(keyIn(n,s))&&!t.has(
"alsoInOtherQueues"))checkIsNotDoubled(s,o.type);const{type:c,payload:u,options:l}=shownParts(o);f.set(keyIn(n,s),{id:s,
cron:r,timeZone:i,type:c,payload:u,queue:n,options:{...l,...a}});return answerWith(200)},
"DELETE /v1/queues/*/schedules/*":(e,t,n)=>answerWith(f.delete(keyIn(t,n))?204:404)};return{routes:e,list:()=>[
...f.values()]}}function imitatedNode(){const d=testClock();const e=imitatedJobs(d);const t=imitatedSchedules(d);
const n=imitatedChannels(d);const s=imitatedBreakers(d);const f=Object.entries({...imitatedCache(d),...e.routes,
...t.routes,...n.routes,...s.routes,"POST /v1/metrics/events":()=>answerWith(202)}).map(([e,t])=>({pattern:new RegExp(
`^${e.replace(/\*/g,"([^/]*)")}$`),route:t}));return{jobs:e,schedules:t,channels:n,now:d.now,advance:d.advance,
end:d.end,setBreaker:s.setBreaker,async answer(e,t,{body:n="",headers:s={},signal:r}){const[i,o=""]=t.split("?");
const a=`${e} ${i}`;const c=f.find(({pattern:e})=>e.test(a));if(!c)throw notImitated(a);const u=new URLSearchParams(
o.replace(/,/g,"&tags="));try{const l=c.pattern.exec(a).slice(1).map(decodeURIComponent);return await c.route({query:u,
headers:s,body:n,signal:r},...l)}catch(e){if(e instanceof Refusal)return e.answer;throw e}finally{d.wake()}}}}
const pageRowsMax=100;const pageBytesMax=256<<10;const smallTableRows=16;const largeTableTime=1e4;
const statementTime=1e4;const parkedErrorLengthMax=1e3;const sequenceMark="s";const callMark="t";
const missingTableCodes=["42P01","P2021","TableDoesNotExist"];const insertSQL=`
  INSERT INTO tribe_outbox (key, line, body, trace, created_at)
  VALUES ($1::text, $2::text, $3::text, $4::text, clock_timestamp())`;const smallTableSQL=`
  SELECT seq::text AS seq, key::text, line::text, trace, (error IS NOT NULL)::text AS parked,
    CASE WHEN octet_length(body) <= ${pageBytesMax/smallTableRows} THEN body END AS body
  FROM tribe_outbox ORDER BY tribe_outbox.seq LIMIT ${smallTableRows}`;
const planAfresh="($1::text IS NOT NULL OR (SELECT count(*) FROM generate_series(1, 5000000)) = 0)";
const manySQL="many AS (SELECT generate_series(1, 1000000) LIMIT (SELECT 1))";const firstOfLineSQL=e=>`
  CASE WHEN line IS NOT NULL AND row_number() OVER (PARTITION BY line ORDER BY seq) = 1 THEN (
    SELECT seq FROM tribe_outbox, many WHERE line >= own.line AND (${e}) ORDER BY line, seq LIMIT 1) END`;
const pageSQL=`
  WITH ${manySQL}, listed AS (
    SELECT *, ${firstOfLineSQL("true")} AS first_seq,
      ${firstOfLineSQL(`error IS NULL OR substr(line, 1, 1) = '${sequenceMark}'`)} AS start_seq,
      coalesce((SELECT substr(line, 1, 1) FROM tribe_outbox, many WHERE line >= '${callMark}' ORDER BY line LIMIT 1)
        = '${callMark}', false) AS calls
    FROM (
      SELECT seq, key, line, body, trace, error FROM tribe_outbox, many WHERE seq > $1::text::bigint
      ORDER BY seq LIMIT ${pageRowsMax}) own
  ), judged AS (
    SELECT *, error IS NULL AND coalesce(min(start_seq) OVER by_line, seq) > $1::text::bigint AS sendable,
      bool_or(error IS NOT NULL OR first_seq IS DISTINCT FROM start_seq) OVER by_line AS parked_in_line
    FROM listed WINDOW by_line AS (PARTITION BY line)
  ), measured AS (
    SELECT *, count(*) OVER () AS found, row_number() OVER by_seq AS place,
      sum(CASE WHEN sendable OR calls THEN octet_length(body) ELSE 0 END) OVER by_seq AS bytes
    FROM judged WINDOW by_seq AS (ORDER BY seq))
  SELECT seq::text AS seq, key::text, line::text, CASE WHEN sendable OR calls THEN body ELSE '' END AS body, trace,
    (error IS NOT NULL)::text AS parked, sendable::text, parked_in_line::text, calls::text, found::text,
    CASE WHEN found = ${pageRowsMax} THEN (
      SELECT seq - ${pageRowsMax} FROM tribe_outbox, many ORDER BY seq DESC LIMIT 1)::text END AS tail
  FROM measured WHERE place = 1 OR bytes <= ${pageBytesMax} ORDER BY place`;
const inRangeSQL="seq BETWEEN (SELECT $2::text::bigint) AND (SELECT $3::text::bigint)";const deleteSQL=`
  WITH deleted AS (
    DELETE FROM tribe_outbox WHERE ${inRangeSQL} AND seq + 0 = ANY (ARRAY(
      SELECT seq FROM tribe_outbox WHERE ${planAfresh} AND ${inRangeSQL} AND seq + 0 = ANY ($1::text::bigint[])
      FOR UPDATE SKIP LOCKED))
    RETURNING seq)
  SELECT seq::text AS seq FROM deleted`;const listParkedSQL=`
  SELECT seq::text AS seq FROM tribe_outbox
  WHERE ${planAfresh} AND line = $1::text AND seq < $2::text::bigint AND error IS NOT NULL`;const parkSQL=`
  WITH parked AS (
    UPDATE tribe_outbox SET error = $2::text WHERE seq = (
      SELECT seq FROM tribe_outbox WHERE ${planAfresh} AND seq = $1::text::bigint AND error IS NULL
      FOR UPDATE SKIP LOCKED)
    RETURNING seq)
  SELECT seq::text AS seq FROM parked`;const countSQL=`
  SELECT current_database()::text AS database, (count(*) - count(error))::text AS waiting, count(error)::text AS parked,
    greatest(floor(extract(epoch FROM now() - min(created_at) FILTER (WHERE error IS NULL))), 0)::text AS oldest
  FROM tribe_outbox`;async function runStatement(e,t,n){try{return await e(t,n)}catch(e){if(!hasCode(e,missingTableCodes
))throw e;const s="The table tribe_outbox is missing. Add it to your schema, and migrate the database";
throw Object.assign(new TribeError(s,0,"no_outbox_table"),{cause:e})}}async function insertOutboxRow(e,{key:t,line:n,
body:s,trace:r}){await runStatement(e,insertSQL,[t,n,s,r])}function drizzleQuery(i,o){return(e,t)=>{const n=e.split(
/\$\d+/);const s=e.match(/\$\d+/g)??[];const r=Object.assign(n,{raw:n});return i.execute(o(r,...s.map(e=>t[Number(
e.slice(1))-1])))}}const compareSeqs=(e,t)=>Number(BigInt(e)-BigInt(t));class OutboxTable{query;largeUntil=0;
constructor(e){this.query=e}async readPage(e){const t=e==="0"&&clock()>=this.largeUntil&&await this.readSmallTable();if(
t)return t;const n=await this.rowsOf(pageSQL,[e],"found");const s=n.map(({seq:e,key:t,line:n,body:s,trace:r,parked:i,
sendable:o,parked_in_line:a})=>({seq:e,key:t,line:n,body:s,trace:r,isParked:i==="true",isSendable:o==="true",
hasParkedInLine:a==="true"}));const{found:r=0,calls:i,tail:o=null}=n[0]??{};
const a=s.length<pageRowsMax&&s.length===Number(r);return{isFirst:e==="0",rows:s,isLast:a,hasCalls:i==="true",tailSeq:o}
}async readSmallTable(){const e=await this.rowsOf(smallTableSQL,[]);if(e.length>=smallTableRows||e.some(e=>e.body===null
)){this.largeUntil=clock()+largeTableTime;return undefined}const n=new Set(e.filter(e=>e.parked==="true").map(e=>e.line)
);const t=e.map(({parked:e,...t})=>({...t,isParked:e==="true",isSendable:e!=="true",hasParkedInLine:n.has(t.line)}));
const s=t.some(e=>e.line?.startsWith(callMark));return{isFirst:true,rows:t,isLast:true,hasCalls:s,tailSeq:null}}
async deleteRows(e,t){const n=[...e,...t].map(e=>e.seq);for(const{line:r,seq:i,hasParkedInLine:o}of new Map(e.map(e=>[
e.line,e])).values()){if(!r||!o||r.startsWith(sequenceMark)||r.startsWith(callMark))continue;n.push(...(
await this.rowsOf(listParkedSQL,[r,i])).map(e=>e.seq))}n.sort(compareSeqs);const s=await this.rowsOf(deleteSQL,[`{${n}}`
,n[0],n.at(-1)]);return new Set(s.map(e=>e.seq))}async parkRow({seq:e},t){const n=await this.rowsOf(parkSQL,[e,
shortened(t,parkedErrorLengthMax).replace(/\0/g,"")]);return n.length>0}async countRows(){const[e]=await this.rowsOf(
countSQL,[],"waiting");const{database:t,waiting:n,parked:s,oldest:r}=e;return{database:t,waiting:Number(n),
oldestSeconds:Number(r),parked:Number(s)}}async rowsOf(e,t,n="seq"){const s=await within(statementTime,runStatement(
this.query,e,t),()=>{throw new Error(`The database gave no answer in ${statementTime} ms`)});const r=Array.isArray(s
)?s:Object(s).rows;if(Array.isArray(r)&&r.every(e=>typeof e?.[n]==="string"))return r;throw optionError(
"The query of createOutbox must give the rows as objects, or { rows }")}}const jobDepthMax=64;
const ownTagPrefix="outbox:";const shortHashOf=e=>sha256Hex(e).slice(0,32);function outboxRowOf(e,t,{idempotencyKey:n,
...s},r){const i=JSON.parse(JSON.stringify(jobOf(e,t,s,r.warn)));checkOutboxJob(i,r);checkKeys(`the job '${e}'`,[n]);
const o=sentKeyOf(n||newKey());if(!isJobName(o))throw optionError("An idempotencyKey has 1 to 512 bytes");const a=[
...i.tags??[],ownTagPrefix+shortHashOf(o)];return{key:o,line:outboxLineOf(i),body:JSON.stringify({...withFixedTimes(i,
r.now),tags:a})}}function outboxLineOf(e){const t=e.queue??jobDefaults.queue;const n=sequenceKeyOf(e);if(n
)return sequenceMark+shortHashOf([t,"",n].join("\n")).slice(0,-1);const s=e.debounce?.key??e.replace;
return s?shortHashOf([t,e.type,s].join("\n")):null}function checkOutboxJob(e,{now:t,payloadMax:n}){if(Array.isArray(
e.tags)&&e.tags.length>=jobTagsMax){const s=e.tags.includes(typedTag)?`, and ${typedTag} is one of them`:"";
throw optionError(`A job in an outbox has up to ${jobTagsMax-1} tags${s}`)}if(isDeeperThan(jobDepthMax,e)
)throw optionError(`A payload has up to ${jobDepthMax-1} levels`);try{checkJob(e,t,"",n)}catch(e){
throw e instanceof Refusal?problemOf(e.answer):e}}function withFixedTimes(e,t){if(e.debounce)return e;const{delay:n,
expiresIn:s,...r}=e;const i=dueTimeOf(e,t);if(n&&i>t)r.runAt=new Date(i).toISOString();if(s)r.startBy=new Date(
startByOf(e,i)).toISOString();return r}const cacheKeyBytesMax=512;const cacheTagBytesMax=256;
const descendantsCancelTime=24e4;function taggedRowOf(e,t,n){if(!isJobName(t?.queue)||!isJobName(t.tag)){
throw optionError(`outbox.${e} needs { queue, tag }, each of 1 to 512 bytes without control characters`)}checkOptions(
`outbox.${e}`,t,"queue tag");const{queue:s,tag:r}=t;checkKeys(`outbox.${e}`,[r]);const i=callMark+shortHashOf([s,"",r
].join("\n")).slice(0,-1);return{key:newKey(),line:i,body:JSON.stringify({call:e,queue:s,tag:r,content:n}),trace:null}}
function notificationRowOf(e,t,n,s){if(!isJobName(t))throw optionError(
"outbox.notify needs a name of 1 to 512 bytes without control characters");const r={name:t,result:stepResultOf(n,s,
refuse)};if(isDeeperThan(jobDepthMax,r)||utf8Of(JSON.stringify(r.result??null)).length>smallValueMax){throw optionError(
`The data of a notification has up to ${smallValueMax} bytes, and ${jobDepthMax-1} levels`)}return taggedRowOf("notify",
e,JSON.stringify(r))}const cancellationRowOf=e=>taggedRowOf("cancel",e);function invalidationRowOf(e){checkOptions(
"outbox.invalidate",e,"key tag");const{key:t,tag:n}=e??{};if(t===undefined===(n===undefined))throw optionError(
"outbox.invalidate needs { key } or { tag }");const[s,r]=t===undefined?[n,cacheTagBytesMax]:[t,cacheKeyBytesMax];if(
typeof s!=="string"||!s||utf8Of(s).length>r){throw optionError(`outbox.invalidate needs a text of 1 to ${r} bytes`)}
checkKeys("outbox.invalidate",[s]);return{key:newKey(),line:null,body:JSON.stringify({call:"invalidate",key:t,tag:n}),
trace:null}}async function performCall(e,t,n){const[s,r,i]=[e.key,e.tag,e.queue].map(e=>typeof e==="string"?segment(e
):"");const{call:o,content:a="{}"}=e;if(o==="invalidate"&&(s||r)){await n("DELETE",
s?`/v1/cache/${s}`:`/v1/cache?tag=${r}`).catch(ignoreStatuses([404]));return true}if(o!=="notify"&&o!=="cancel"||!i||!r
){throw new TribeError(`422 Invalid call: ${JSON.stringify(e).slice(0,200)}`,422,"invalid_call")}return stepThroughJobs(
`/v1/jobs/${o}?tag=${r}&queue=${i}&once=${segment(t)}`,String(a),n)}async function stepThroughJobs(t,n,s){let r=false;
for(let e="";;){const i=await s("POST",t+e,n);if(i.missing?.length||i.next===undefined){throw new TribeError(
"The queue could not be searched for the call's tag",503,"no_quorum")}r||=i.jobs>0||i.unfinished>0;for(
const o of i.parents??[]){await s("POST",`/v1/jobs/${segment(o)}/cancel`,"{}",descendantsCancelTime).catch(
ignoreStatuses([404,409]))}if(i.next===null)return r;e=`&cursor=${segment(i.next)}`}}const ignoreStatuses=t=>e=>{if(
!t.includes(e.status)||e.code==="unknown")throw e};const rememberedMax=2e5;function membersOf(e){try{return Object(
JSON.parse(e))}catch{return{}}}function rowToSendOf(e){const t=e.body?membersOf(e.body):{};const{call:n="",type:s,
queue:r=jobDefaults.queue,startBy:i,tag:o,key:a}=t;const c=[t.tags??[]].flat().map(String).filter(e=>e!==typedTag);if(
c.at(-1)?.startsWith(ownTagPrefix))c.pop();const u=n==="invalidate"?[]:n?[o]:c;return{...e,members:t,call:n,queue:r,
trace:e.trace&&fitsTraceHeader(e.trace)?e.trace:null,subject:n?`call '${n}' of '${o??a}'`:`job '${s}'`,tags:u.map(
e=>`${r}\n${e}`),isExpired:timeOf(i)<=Date.now()}}class UnsentTags{ofJobs=new Set;ofCalls=new Set;get size(){
return this.ofJobs.size+this.ofCalls.size}add({call:e,tags:t}){for(const n of t)(e?this.ofCalls:this.ofJobs).add(n)}
holdUp({call:t,tags:e}){return e.some(e=>this.ofCalls.has(e)||t&&this.ofJobs.has(e))}}function chooseRound(t,e){
const n=e.find(e=>e.call==="cancel"&&compareSeqs(e.seq,t[0].seq)>=0);const s=n?t.findIndex(
e=>e.members.unique&&compareSeqs(e.seq,n.seq)>0):-1;return s<0?t:t.slice(0,s)}class OutboxOrder{left=new UnsentTags;
knowsAllLeft=true;seen=new Set;beginPass(){this.left=new UnsentTags;this.knowsAllLeft=true}noteSkippedRows(){
this.knowsAllLeft=false}pickRows(n,e){const s=new Set;const r=new UnsentTags;return e.filter(e=>{
const t=e.isSendable&&!s.has(e.line)&&!this.waitsForTag(n,e,r);if(e.line&&(!e.isParked||e.line.startsWith(sequenceMark))
)s.add(e.line);if(n.hasCalls)r.add(e);return t})}waitsForTag(e,t,n){if(!e.hasCalls||!t.tags.length)return false;
const s=e.isFirst||this.knowsAllLeft&&this.seen.has(t.seq);return!s||n.holdUp(t)||this.left.holdUp(t)}endPage(e,t){if(
!e.hasCalls){this.knowsAllLeft&&=!t.length;return undefined}const n=new Set(t.map(e=>e.seq));for(const{seq:r}of e.rows
)if(!n.has(r))this.seen.delete(r);const s=t.filter(e=>e.tags.length&&!this.seen.has(e.seq)).slice(0,
rememberedMax-this.seen.size);for(const{seq:r}of s)this.seen.add(r);this.knowsAllLeft&&=this.left.size<rememberedMax;if(
this.knowsAllLeft)for(const i of t)this.left.add(i);return e.isFirst?undefined:s.find(e=>e.isSendable)?.seq}}
const pagePatience=5e3;const uploadRateMin=50;const parkingStatuses=[400,413,422];const passedOverMax=300;
function batchBodyOf(e){const t=e.some(e=>e.trace)?`,"traces":${JSON.stringify(e.map(e=>e.trace??""))}`:"";
return`{"jobs":[${e.map(e=>e.body)}],"keys":${JSON.stringify(e.map(e=>e.key))}${t}}`}class OutboxSweep{callers=new Set;
connection;table;onSent;controller=new AbortController;heldQueues=new Set;heldCalls=new Set;order=new OutboxOrder;
leftToOthers=new Set;passedOver=0;isCutOff=false;needsPass=false;lastSeq;constructor(e,t,n){this.connection=e;
this.table=t;this.onSent=n}isWanted(){if(this.isCutOff||this.controller.signal.aborted)return false;for(
const e of this.callers)if(e.wantsMore())return true;return false}maybeAbort(){if(!this.isWanted()
)this.controller.abort()}async run(){do{this.needsPass=false;this.order.beginPass();for(let e="0";e&&this.isWanted();){
e=await this.handlePage(e)}}while(this.needsPass&&!this.hasSeenEnough())}hasSeenEnough(){
return this.passedOver>=passedOverMax&&[...this.callers].every(e=>e.followsCommit)}async handlePage(e){
const t=await this.table.readPage(e);const n={stored:[],dropped:[],refused:[]};const s=await this.sendPage(t,n);
const r=await this.recordOutcome(n);this.passedOver+=s.length;const i=this.order.endPage(t,s);if(i&&(
!this.lastSeq||compareSeqs(i,this.lastSeq)<=0))this.needsPass=true;return this.chooseNextPage(t,t.rows.at(-1)?.seq??e,r)
}chooseNextPage(e,t,n){if(e.isLast){this.lastSeq??=t;return undefined}if(!this.hasSeenEnough()){
const s=e.hasCalls&&e.isFirst&&2*n>e.rows.length;this.needsPass||=s;return s?undefined:t}if(!e.tailSeq||compareSeqs(
e.tailSeq,t)<=0||n)return t;this.order.noteSkippedRows();return e.tailSeq}async sendPage(e,t){let n=e.rows.map(
rowToSendOf);const s=new Set;do{const r=this.order.pickRows(e,n).filter(e=>!s.has(e)&&!this.isHeld(e));if(!r.length
)break;const i=chooseRound(r,n);for(const a of i)s.add(a);await this.sendRound(i,t);const o=new Set([...t.stored,
...t.dropped]);n=n.filter(e=>!o.has(e))}while(this.isWanted());return n}isHeld({seq:e,call:t,queue:n}){
return this.leftToOthers.has(e)||this.heldCalls.has(t)||t!=="invalidate"&&this.heldQueues.has(n)}async sendRound(e,t){
const n=e.filter(e=>!e.call);const s=e.filter(e=>e.call).sort((e,t)=>Number(e.call==="invalidate")-Number(
t.call==="invalidate"));const r=n.length>1&&await this.sendBatch(n,t)?s:[...n,...s];for(const i of r){if(i!==(n[0]??s[0]
)&&!this.isWanted())break;if(this.isHeld(i))continue;if(i.call)await this.sendCall(i,t);else this.judgeRow(i,
await this.sendRow(i),t)}}async sendCall(t,n){try{if(!await performCall(t.members,t.key,this.askForCall)){
this.connection.warn(`a ${t.subject} has found no unfinished job with that tag`,`outbox ${t.call}`)}if(
t.call==="invalidate"){const e=typeof t.members.key==="string"?t.members.key:undefined;for(
const s of this.connection.invalidationListeners)s(e)}n.stored.push(t)}catch(e){if(!(e instanceof TribeError))throw e;
this.judgeFailedCall(t,e,n)}}askForCall=async(e,t,n,s=0)=>{const r={...n&&{body:n},patience:pagePatience,wait:s,
insist:true,signal:this.controller.signal};const i=await this.connection.ask(e,t,r);const o=membersOf(i.text);if(
i.status>=300||i.status!==204&&!Object.keys(o).length)throw problemOf(i);return o};judgeFailedCall(e,t,n){
const s=e.call==="invalidate";if(s&&t.status===403){
const r="an invalidation needs a token with the role 'write' for its key";n.refused.push({row:e,
reason:`${t.message} (${r})`})}else if(awaitsUpgrade(t)||s&&!parkingStatuses.includes(t.status)){this.heldCalls.add(
e.call);this.noteWaiting(t)}else{this.judgeRow(e,t,n)}}async sendBatch(e,n){const t=await this.post("/v1/jobs/batch",
batchBodyOf(e),{});const{results:s}=t instanceof TribeError?{results:undefined}:membersOf(t.text);if(Array.isArray(s
)&&s.length===e.length){const i=s.map(Object).map(({id:e,status:t,problem:n})=>e?undefined:problemOf({status:t,
text:JSON.stringify(n)}));if(i.some(awaitsUpgrade))return false;e.forEach((e,t)=>this.judgeRow(e,i[t],n));return true}
const r=t instanceof TribeError?t:problemOf(t);if(r.status>=400&&r.status<500&&![401,429].includes(r.status)
)return false;if(awaitsUpgrade(r))return false;for(const o of e)this.holdQueue(o.queue,r);return true}async sendRow({
key:e,body:t,trace:n}){if(/[^ -~]/.test(e))return new TribeError("The key has a character that no header can hold",422,
"invalid_key");const s={"Idempotency-Key":e,...n&&{[traceHeaderName]:n}};const r=await this.post("/v1/jobs",t,s);if(
r instanceof TribeError)return r;return r.status<300&&membersOf(r.text).id?undefined:problemOf(r)}async post(e,t,n){
const s=Math.floor(t.length/uploadRateMin);const r={body:t,headers:n,patience:pagePatience,wait:s,insist:true,
signal:this.controller.signal};return this.connection.ask("POST",e,r).catch(e=>{if(e instanceof TribeError)return e;
throw e})}judgeRow(e,t,n){if(!t)n.stored.push(e);else if(t.code==="idempotency_key_reused")n.dropped.push(e);else if(
parkingStatuses.includes(t.status))n.refused.push({row:e,reason:t.message});else this.holdQueue(e.queue,t)}holdQueue(e,t
){if(!awaitsUpgrade(t))this.heldQueues.add(e);this.noteWaiting(t)}noteWaiting({status:e,code:t,message:n}){if(
e===0||e===401)this.isCutOff=true;if(!this.controller.signal.aborted)this.connection.warn(
`jobs wait in the outbox: ${n}`,`outbox ${t}`)}async recordOutcome({stored:e,dropped:t,refused:n}){const{warn:s
}=this.connection;for(const{subject:i}of e.filter(e=>e.isExpired)){s(
`a ${i} has waited in the outbox beyond its expiresIn, and will not run`)}for(const{subject:i}of t){s(
`the outbox drops a ${i}, because its idempotencyKey already belongs to a job that differs`)}
const r=e.length||t.length?await this.table.deleteRows(e,t):new Set;this.onSent(e.filter(e=>r.has(e.seq)).length);for(
const{row:o,reason:a}of n){if(!await this.table.parkRow(o,a))continue;r.add(o.seq);console.warn(
`Tribe: the outbox has parked row ${o.seq}, a ${o.subject}: ${a}`)}for(const o of[...e,...t,...n.map(e=>e.row)]){if(
!r.has(o.seq))this.leftToOthers.add(o.seq);else if(o.line)this.needsPass=true}return r.size}}const commitFlushWait=250;
const commitFlushTime=5e3;const relayPause=1e3;const relayPausesMax=10;const relayGraceSeconds=1;const relayStopWait=1e3
const gaugeInterval=1e4;const sweepCheckInterval=500;class SharedSweeps{sent=0;connection;table;running;constructor(e,t
){this.connection=e;this.table=t}async sweepFor(e){const t=this.running;while(t&&this.running===t&&t.sweep.isWanted()){
await within(sweepCheckInterval,t.ended,()=>undefined);if(!e.wantsMore())return}if(!this.running||this.running===t
)return this.startSweep(e);this.running.sweep.callers.add(e);return this.running.ended}maybeAbort(){
this.running?.sweep.maybeAbort()}startSweep(e){const t=new OutboxSweep(this.connection,this.table,e=>{this.sent+=e});
t.callers.add(e);const n=t.run().catch(e=>this.connection.warnOfError("the outbox failed",e)).finally(()=>{if(
this.running?.sweep===t)this.running=undefined});this.running={sweep:t,ended:n};return n}}function gaugeReporterOver({
askForVerdict:u,warnOfError:l}){let d={body:"",at:0};return async({database:n,waiting:e,oldestSeconds:t,parked:s},r)=>{
const i={outbox_waiting:e,outbox_oldest_seconds:t,outbox_parked:s};const o=Object.entries(i).map(([e,t])=>({
kind:"gauge",name:e,value:t,labels:{database:n}}));const a=JSON.stringify({events:o});if(a===d.body&&clock(
)<d.at+gaugeInterval)return;const c=await u("POST","/v1/metrics/events",{body:a,patience:5e3,insist:true,signal:r}
).catch(e=>l("the outbox failed",e));if(c)d={body:a,at:clock()}}}function pauseUnlessAborted(n,s){return new Promise(
e=>{const t=after(s.aborted?0:n,end);s.addEventListener("abort",end);function end(){stopTimer(t);s.removeEventListener(
"abort",end);e()}})}function withoutTraces(e){const t=Reflect.get(globalThis,Symbol.for("opentelemetry.js.api.1")
)?.context;const n=t?.active().setValue(Symbol.for("OpenTelemetry SDK Context Key SUPPRESS_TRACING"),true);
return n?t.with(n,e):e()}function checkQuery(e,t){if(typeof t==="function")return t;throw optionError(
`outbox.${e} first takes the transaction's query: (sql, values) => tx.query(sql, values)`)}function checkOutboxSettings(
e){if(typeof e?.query!=="function"){throw optionError(
"createOutbox needs { query: (sql, values) => pool.query(sql, values) }")}checkOptions("createOutbox",e,
"query payloadMax");const{payloadMax:t=1}=e;if(!Number.isInteger(t)||t<1)throw optionError(
"payloadMax is a number of bytes")}function outboxOver(s,a){checkOutboxSettings(a);const{warn:c,warnOfError:t,
inBackground:o,standIn:u}=s;const e=new OutboxTable(a.query);const l=new SharedSweeps(s,e);const r=gaugeReporterOver(s);
const i=()=>e.countRows().catch(e=>t("the outbox failed",e));async function countAndReport(e){
const t=e?.aborted?undefined:await i();if(t)await r(t,e);return t}async function sweepWithin(e,t,n){const s=l.sent;
const r=clock()+t;const i=l.sweepFor({wantsMore:()=>clock()<r,followsCommit:n});o(i);await within(e,i,()=>undefined);
return l.sent-s}async function flushAfterCommit(){const[e,t]=u()?[Infinity,Infinity]:[commitFlushWait,commitFlushTime];
return{sent:await sweepWithin(e,t,true)}}async function flushOnSchedule(e){const t=await sweepWithin(e,e,false);
const n=await countAndReport();return n?{sent:t,waiting:n.waiting,parked:n.parked}:{sent:t}}async function relayOnce(t){
const e=await i();if(!e||t.aborted)return false;if(!e.waiting||e.oldestSeconds<relayGraceSeconds&&!u()){await r(e,t);
return!e.waiting&&!e.parked}const n=l.sweepFor({wantsMore:()=>!t.aborted}).then(()=>true);for(let e=false;!e;){
e=await within(gaugeInterval,n,()=>false);await countAndReport(t)}return false}async function rest(t,n){
await pauseUnlessAborted(relayPause,n);for(let e=1;e<t&&!n.aborted;e++){if(!await s.askForVerdict("GET","/readyz",{
signal:n}))return false;await pauseUnlessAborted(relayPause,n)}return true}async function relayUntilAborted(t){
t.addEventListener("abort",()=>l.maybeAbort());for(let e=1;!t.aborted;){e=await relayOnce(t)&&!u()?Math.min(2*e,
relayPausesMax):1;if(!await rest(e,t))e=1}}async function addJob(e,{type:t,payload:n,trace:s,...r}){const i=u()?.now(
)??Date.now();const o=outboxRowOf(t,n,r,{now:i,payloadMax:a.payloadMax,warn:c});await runInSpan(sendSpanOf(t,
r.queue??jobDefaults.queue),()=>insertOutboxRow(e,{...o,trace:s===false?null:traceHeader()[traceHeaderName]??null}))}
return{async enqueue(e,t,n,s){checkQuery("enqueue",e);if(typeof t!=="object"||!t)return addJob(e,{...s,type:t,payload:n}
);if(n===undefined&&s===undefined)return addJob(e,t);throw optionError(
"outbox.enqueue takes nothing after a prepared job, which has its own payload and options")},notify:async(e,t,n,s
)=>insertOutboxRow(checkQuery("notify",e),notificationRowOf(t,n,s,c)),cancel:async(e,t)=>insertOutboxRow(checkQuery(
"cancel",e),cancellationRowOf(t)),invalidate:async(e,t)=>insertOutboxRow(checkQuery("invalidate",e),invalidationRowOf(t)
),async flush(e={}){checkOptions("flush",e,"time");const t=e?.time;return t===undefined?flushAfterCommit(
):flushOnSchedule(inMilliseconds(t,"time"))},relay(){const e=new AbortController;u()?.workers.push(e);
const t=withoutTraces(()=>relayUntilAborted(e.signal));return{async stop(){e.abort();await within(relayStopWait,t,(
)=>undefined)}}}}}const drainAttemptsMax=1e4;let restoreCurrent;function pushedRequest(e,t){const{queue:n,priority:s,
maxAttempts:r}=jobDefaults;const[i,o]=[nextSerial(),Math.floor(Date.now()/1e3)];const a=parseTrace(traceHeader()[
traceHeaderName]);const c=JSON.stringify({id:i,queue:n,priority:s,maxAttempts:r,attempt:1,token:"",enqueuedAt:new Date,
tags:[],trace:a,...e});const u=base64Of(hmacOf(t,utf8Of(`${i}.${o}.${c}`)));return new Request("http://localhost/",{
method:"POST",body:c,headers:{"Content-Type":"application/json","webhook-id":i,"webhook-timestamp":`${o}`,
"webhook-signature":`v1,${u}`}})}function testTribeOver(u,l,e){if(
typeof TextEncoder==="undefined"||typeof Headers==="undefined"){
const s="In Jest, begin this file with /** @jest-environment node */";throw new TribeError(
`The client is server code. ${s}`,0,"not_imitated")}const o=utf8Of(randomName());let t=imitatedNode();const n={answer:(
...e)=>t.answer(...e),signingKey:`whsec_${base64Of(o)}`,workers:[],replay:e?.replay===true,now:()=>t.now()};
function inUse(){if(u.standIn()===n)return t;throw new TribeError(
"This test has restored the client. Call useTestTribe() again.",0,"restored")}function leaseNext(e){const{jobs:t}=inUse(
);for(const n of new Set(e.map(e=>e.queue))){const s=t.leaseNext(e.filter(e=>e.queue===n).map(({type:e})=>e),n);if(s
)return s}return undefined}async function drain(e,t={}){u.checkOptions("drain",t,
"timeout isFailure keepResult waitsForBreakers onError");const n=listHandlers("drain",e);const s={completed:[],failed:[]
};for(let e=0;e<drainAttemptsMax;e++){const r=leaseNext(n);if(!r)return s;const i=findHandler(n,r.leased);const o={
onError:()=>undefined,...t,...i.options};const{word:a,error:c}=await l(r.leased,i.run,o);if(isSignal(c))throw c;if(
a==="complete")s.completed.push(r.shown);if(a==="fail")s.failed.push({...r.shown,error:c,isDead:r.isDead()})}
throw new TribeError(`drain gives up after ${drainAttemptsMax} attempts. Do jobs enqueue each other?`,0,"endless_drain")
}function restore(){if(u.standIn()!==n)return;for(const e of n.workers)e.abort();t.end();u.reset(undefined)}
restoreCurrent?.();restoreCurrent=restore;u.reset(n);return{get jobs(){return inUse().jobs.waiting()},get logs(){
return inUse().jobs.lines()},get schedules(){return inUse().schedules.list()},get events(){return[...inUse(
).channels.events]},get grants(){return[...inUse().channels.grants]},get revocations(){return[...inUse(
).channels.revocations]},drain:drain,restore:restore,advance(e){const t=inMilliseconds(e,"advance");if(t<0||t===Infinity
)throw optionError(`advance: the clock cannot move by ${e}`);inUse().advance(t)},breaker:e=>({open:()=>inUse(
).setBreaker(e,true),close:()=>inUse().setBreaker(e,false)}),request(e,t){const{type:n,payload:s,
queue:r=jobDefaults.queue,tags:i=[]}=typeof e==="string"?{type:e,payload:t}:e;return pushedRequest(jobOf(n,s??null,{
queue:r,tags:i},u.warn),o)},reset(){inUse().end();t=imitatedNode();u.reset(n)}}}function assemble(e){const t=connect(e);
const n=metricsOver(t);const s=hiddenWorkOver(t,n.track);const r=jobRequestsOver(t);const{runLeased:i,...o}=workersOver(
t,r,s);const a=jobsOver(t,r);const c={...cacheOver(t,s),...a,...o,...channelsOver(t),defineJob:definitionsOver(a.enqueue
),editJob:editsOver(t,r),...limitsOver(r),...breakersOver(t,n.track,s),...n,adminHandler:adminOver(t),
getJobLog:logsOver(r),createOutbox:e=>outboxOver(t,e)};return{tribe:c,connection:t,runLeased:i}}
export function createTribe(e={}){return assemble(e).tribe}const standardParts=assemble({});
const standard=standardParts.tribe;export function useTestTribe(e={}){return testTribeOver(standardParts.connection,
standardParts.runLeased,e)}export{currentJob,openTelemetryTracer,sentryTracer,traceJobs};
export const cacheWithRefresh=standard.cacheWithRefresh;export const get=standard.get;export const set=standard.set;
export const del=standard.del;export const invalidate=standard.invalidate;export const defineJob=standard.defineJob;
export const enqueue=standard.enqueue;export const enqueueMany=standard.enqueueMany;
export const createOutbox=standard.createOutbox;export{drizzleQuery};export const processQueue=standard.processQueue;
export const worker=standard.worker;export const receive=standard.receive;export const schedule=standard.schedule;
export const unschedule=standard.unschedule;export const getJob=standard.getJob;
export const getJobLog=standard.getJobLog;export const listJobs=standard.listJobs;
export const cancelJob=standard.cancelJob;export const cancelJobs=standard.cancelJobs;
export const retryJob=standard.retryJob;export const editJob=standard.editJob;export const notifyJob=standard.notifyJob;
export const setLimit=standard.setLimit;export const getLimit=standard.getLimit;export const publish=standard.publish;
export const grant=standard.grant;export const revokeGrants=standard.revokeGrants;export const breaker=standard.breaker;
export const safeStripeCall=standard.safeStripeCall;export const safeEmailCall=standard.safeEmailCall;
export const safeDatabaseCall=standard.safeDatabaseCall;export const track=standard.track;
export const withMetrics=standard.withMetrics;export const adminHandler=standard.adminHandler;

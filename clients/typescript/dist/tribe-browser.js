const answerTime=15e3;const silenceTime=25e3;const renewalPause=1e3;const failurePause=5e3;const pauseMax=3e4;
const failuresPerDoubling=3;const failuresPerGrant=6;const signOutTime=2e3;const firstStreamTime=3e3;
const resetPause=2e3;export function listen(e,t){const s=new Listener(e,t);s.start();return()=>s.stop()}function report(
e){queueMicrotask(()=>{throw e})}async function grantIn(e){try{const t=await e?.json();return t.grant&&Array.isArray(
t.urls)&&t.urls.length?t:undefined}catch{return undefined}}class Listener{route;options;granted;askAgainAt=0;channels;
position;state;node=0;failures=0;isStopped=false;isLeft=false;warnings=new Set;request;source;timer;resets=0;resetTimer;
constructor(e,t){this.route=e;this.options=t}start(){if(!this.options.whenHidden)document.addEventListener(
"visibilitychange",this.wake);addEventListener("online",this.wake);addEventListener("pagehide",this.leave);
addEventListener("pageshow",this.comeBack);this.resetTimer=setTimeout(()=>this.reset(),firstStreamTime);this.open()}
stop(){this.isStopped=true;this.close();clearTimeout(this.resetTimer);document.removeEventListener("visibilitychange",
this.wake);removeEventListener("online",this.wake);removeEventListener("pagehide",this.leave);removeEventListener(
"pageshow",this.comeBack)}leave=()=>{this.isLeft=true;this.close()};comeBack=()=>{if(!this.isLeft)return;
this.isLeft=false;this.wake()};wake=()=>{if(this.granted&&Date.parse(this.granted.expiresAt)<=Date.now()
)this.granted=undefined;this.open()};open(){this.close();if(this.isLeft||document.hidden&&!this.options.whenHidden
)return this.show("offline");const e=this.askAgainAt-performance.now();if(e>0)return this.setTimer(e,()=>this.open());
this.setTimer(answerTime,()=>this.tryNextNode());if(this.granted)this.connect(this.granted);else void this.askForGrant()
}async askForGrant(){this.request=new AbortController;const{signal:e}=this.request;const t=await this.callRoute(e);
const s=await grantIn(t);if(e.aborted)return;if(t?.status===401||t?.status===403){this.show("denied");this.stop()
}else if(s){this.granted=s;this.open()}else{if(t)this.warn(
"the route of listen must give a Response whose JSON has grant and urls");this.retry(failurePause)}}async callRoute(e){
const{route:t}=this;if(typeof t!=="function")return fetch(t,{method:"POST",signal:e}).catch(()=>undefined);
const s=await new Promise(e=>e(t())).catch(()=>undefined);if(!s&&!e.aborted)this.warn(
"the function passed to listen failed, or returned no Response");return s}connect({grant:e,urls:t}){
const s=new URLSearchParams({grant:e,...this.position&&{after:this.position}});const i=new EventSource(`${t[
this.node%t.length]}/v1/listen?${s}`);this.source=i;for(const n of["position","gap","message"])i.addEventListener(n,
e=>this.hear(e));i.addEventListener("end",({data:e})=>{const{reason:t}=JSON.parse(e);if(t!=="expired"&&t!=="revoked"
)return this.tryNextNode();this.dropGrant(t==="revoked"?signOutTime:0);this.retry(renewalPause)});i.addEventListener(
"error",()=>{if(i.readyState===EventSource.CLOSED)this.dropGrant(signOutTime);this.tryNextNode()})}dropGrant(e){
this.granted=undefined;this.askAgainAt=performance.now()+e}hear(e){const t=JSON.parse(e.data);
const s=t.channels?JSON.stringify(t.channels):this.channels;
const i=e.type==="gap"||this.position===undefined||s!==this.channels;this.channels=s;this.position=e.lastEventId;
this.failures=0;this.setTimer(silenceTime,()=>this.tryNextNode());this.show("live");if(i)void this.reset();if(
e.type==="message")this.tell(()=>this.options.onEvent(t.data,t.channel))}async reset(t=resetPause){if(this.isStopped
)return;clearTimeout(this.resetTimer);const s=++this.resets;try{await this.options.onReset?.()}catch(e){report(e);if(
this.isStopped||s!==this.resets)return;const i=Math.min(t*2,pauseMax);this.resetTimer=setTimeout(()=>this.reset(i),t*(
1+Math.random())/2)}}tryNextNode(){this.node++;this.retry(failurePause)}retry(e){this.close();const t=Math.min(
e*2**Math.floor(this.failures/failuresPerDoubling),pauseMax);const s=Math.max(this.askAgainAt-performance.now(),0);
this.setTimer(s+Math.random()*t,()=>this.open());this.failures++;if(this.failures%failuresPerGrant===0
)this.granted=undefined;if(this.failures>1)this.show("offline")}show(e){if(e===this.state)return;this.state=e;this.tell(
()=>this.options.onState?.(e))}tell(e){try{if(!this.isStopped)e()}catch(e){report(e)}}warn(e){if(!this.warnings.has(e)
)console.warn(`Tribe: ${e}`);this.warnings.add(e)}setTimer(e,t){clearTimeout(this.timer);this.timer=setTimeout(t,e)}
close(){clearTimeout(this.timer);this.request?.abort();this.source?.close()}}

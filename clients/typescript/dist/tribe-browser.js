const answerTime=15e3;const silenceTime=25e3;const renewalPause=1e3;const failurePause=5e3;const pauseMax=3e4;
const failuresPerDoubling=3;const failuresPerGrant=6;export function listen(e,t){const s=new Listener(e,t);s.start();
return()=>s.stop()}class Listener{route;options;granted;position;state;node=0;failures=0;isStopped=false;request;source;
timer;constructor(e,t){this.route=e;this.options=t}start(){if(!this.options.whenHidden)document.addEventListener(
"visibilitychange",this.wake);addEventListener("online",this.wake);this.open()}stop(){this.isStopped=true;this.close();
document.removeEventListener("visibilitychange",this.wake);removeEventListener("online",this.wake)}wake=()=>{if(
this.granted&&Date.parse(this.granted.expiresAt)<=Date.now())this.granted=undefined;this.open()};open(){this.close();if(
document.hidden&&!this.options.whenHidden)return this.show("offline");this.setTimer(answerTime,()=>this.tryNextNode());
if(this.granted)this.connect(this.granted);else void this.askForGrant()}async askForGrant(){
this.request=new AbortController;const{signal:e}=this.request;const t=await fetch(this.route,{method:"POST",signal:e}
).catch(()=>undefined);const s=await t?.json().catch(()=>undefined);if(e.aborted)return;if(
t?.status===401||t?.status===403){this.show("denied");this.stop()}else if(s?.grant&&s.urls?.length){this.granted=s;
this.open()}else{this.retry(failurePause)}}connect({grant:e,urls:t}){const s=new URLSearchParams({grant:e,
...this.position&&{after:this.position}});const i=new EventSource(`${t[this.node%t.length]}/v1/listen?${s}`);
this.source=i;for(const n of["position","gap","message"])i.addEventListener(n,e=>this.hear(e));i.addEventListener("end",
({data:e})=>{if(!["expired","revoked"].includes(JSON.parse(e).reason))return this.tryNextNode();this.granted=undefined;
this.retry(renewalPause)});i.addEventListener("error",()=>{if(i.readyState===EventSource.CLOSED)this.granted=undefined;
this.tryNextNode()})}hear(e){const t=e.type==="gap"||this.position===undefined;this.position=e.lastEventId;
this.failures=0;this.setTimer(silenceTime,()=>this.tryNextNode());this.show("live");if(t)this.tell((
)=>this.options.onReset?.());if(e.type!=="message")return;const{data:s,channel:i}=JSON.parse(e.data);this.tell((
)=>this.options.onEvent(s,i))}tryNextNode(){this.node++;this.retry(failurePause)}retry(e){this.close();const t=Math.min(
e*2**Math.floor(this.failures/failuresPerDoubling),pauseMax);this.setTimer(Math.random()*t,()=>this.open());
this.failures++;if(this.failures%failuresPerGrant===0)this.granted=undefined;if(this.failures>1)this.show("offline")}
show(e){if(e===this.state)return;this.state=e;this.tell(()=>this.options.onState?.(e))}tell(e){try{if(!this.isStopped)e(
)}catch(e){queueMicrotask(()=>{throw e})}}setTimer(e,t){clearTimeout(this.timer);this.timer=setTimeout(t,e)}close(){
clearTimeout(this.timer);this.request?.abort();this.source?.close()}}

export class TribeError extends Error {
	name = 'TribeError';
	status;
	code;
	constructor(message, status = 0, code = 'unreachable') {
		super(message);
		this.status = status;
		this.code = code;
	}
}
export class Discard extends Error {
	name = 'Discard';
	isDiscard = true;
}
const units = { ms: 1, s: 1000, m: 60000, h: 3600000, d: 86400000 };
function inMilliseconds(span, name) {
	const [, number, unit = 's'] = /^(-?[\d.]+(?:e[+-]?\d+)?|Infinity)(ms|s|m|h|d)?$/.exec(String(span)) ?? [];
	const time = Number(number) * units[unit];
	if (Number.isNaN(time))
		throw optionError(`${name}: '${span}' is not a time span such as 300, '5m' or '250ms'`);
	return time;
}
const optionError = (message) => new TribeError(message, 422, 'invalid_option');
const spanText = (milliseconds) => `${Math.ceil(milliseconds)}ms`;
const after = (milliseconds, action) => setTimeout(action, Math.min(Math.max(milliseconds, 0), 2 ** 31 - 1));
const sleep = (milliseconds) => new Promise(resolve => after(milliseconds, resolve));
async function within(milliseconds, work, otherwise) {
	if (milliseconds === Infinity)
		return work;
	let timer;
	const late = new Promise(resolve => { timer = after(milliseconds, resolve); }).then(otherwise);
	try {
		return await Promise.race([work, late]);
	}
	finally {
		clearTimeout(timer);
	}
}
async function limited(milliseconds, controller, work) {
	return within(milliseconds, work(), () => {
		const error = Object.assign(new Error(`No result within ${milliseconds} ms`), { name: 'TimeoutError' });
		after(0, () => controller.abort(error));
		throw error;
	});
}
const halves = /[\ud800-\udfff]/gu;
const segment = (text) => encodeURIComponent(String(text).replace(halves, half => `%${half.charCodeAt(0).toString(16)}`));
const shortened = (text, length) => String(text).slice(0, length).replace(halves, '');
const marked = /^\$+(date|bigint|map|set):/;
function encode(value, isCached, warn) {
	let hasTypes = false;
	const marks = new WeakSet();
	const text = JSON.stringify(value, function (name, json) {
		if (name === '0' && marks.has(this))
			return json;
		const original = isCached ? this[name] : json;
		if (original instanceof Date && json)
			return `$date:${json}`;
		if (typeof original === 'bigint') {
			hasTypes = true;
			return `$bigint:${original}`;
		}
		if (json instanceof Map || json instanceof Set) {
			hasTypes = true;
			const list = [json instanceof Map ? '$map:' : '$set:', ...json];
			marks.add(list);
			return list;
		}
		if (json instanceof RegExp || json instanceof Error || json instanceof Promise || ArrayBuffer.isView(json)) {
			warn(`a ${json.constructor.name} travels as JSON, and will not come back as such`);
		}
		return typeof json === 'string' && marked.test(json) ? `$${json}` : json;
	});
	return { text, hasTypes };
}
function decode(text) {
	const unmark = (_, value) => {
		if (Array.isArray(value) && (value[0] === Map || value[0] === Set))
			return new value[0](value.slice(1));
		if (typeof value !== 'string' || !marked.test(value))
			return value;
		if (value.startsWith('$date:'))
			return new Date(value.slice(6));
		if (value.startsWith('$bigint:'))
			return BigInt(value.slice(8));
		return value === '$map:' ? Map : value === '$set:' ? Set : value.replace(/^\$\$/, '$');
	};
	try {
		return JSON.parse(text, text.includes('"$') ? unmark : undefined);
	}
	catch {
		return text;
	}
}
const plainJSON = (value) => JSON.stringify(value, (_, each) => typeof each === 'bigint' ? String(each) : each);
function causes(error) {
	const all = [error];
	while (all.length < 5 && Object(all.at(-1)).cause)
		all.push(Object(all.at(-1)).cause);
	return all;
}
const signalDigest = /^(NEXT_|DYNAMIC_SERVER_USAGE|BAILOUT_TO_C|HANGING_PROMISE_REJECTION)/;
const isSignal = (error) => causes(error).some(each => signalDigest.test(each?.digest) || each?.code === 'NEXT_STATIC_GEN_BAILOUT'
	|| each?.$$typeof === Symbol.for('react.postpone'));
function statusOf(error) {
	return causes(error).flatMap(each => [
		each?.statusCode, each?.status, each?.response?.status, each?.response?.statusCode, each?.$metadata?.httpStatusCode,
		each?.errors && each.code,
	]).map(status => typeof status === 'string' ? Number(status) : status)
		.find(status => Number.isInteger(status) && status >= 100 && status < 600);
}
const isBadQuery = (error) => causes(error).some(each => each?.name === 'PrismaClientValidationError' || /^P2(?!024|028|036|037)\d{3}$/.test(each?.code));
function isCallerError(error) {
	const status = statusOf(error) ?? 0;
	return status >= 400 && status < 500 && ![408, 425, 429].includes(status) || isBadQuery(error);
}
function retryAfterOf(error) {
	const headers = error?.headers ?? error?.response?.headers;
	const seconds = Number(typeof headers?.get === 'function' ? headers.get('retry-after') : headers?.['retry-after']);
	return seconds > 0 ? Math.min(seconds, 86400) * 1000 : undefined;
}
function returnedError(result, isFailure) {
	const isResponse = typeof result?.ok === 'boolean' && typeof result.status === 'number' && 'headers' in result;
	const isRefusal = !isResponse && result?.error && 'data' in result
		&& (result.data === null || typeof result.data === 'object' && !Array.isArray(result.data)
			&& Object.values(result.data).every(value => value === null));
	if (!(isFailure ? isFailure(result) : isRefusal || isResponse && (result.status >= 500 || result.status === 429))) {
		return undefined;
	}
	const { name, message } = describe(result?.error ?? result);
	return Object.assign(new Error(isResponse ? `The answer was ${result.status} ${result.statusText}`.trim() : message), {
		name: isResponse ? 'Response' : name, stack: '', headers: result?.headers,
		status: statusOf(result?.error) ?? statusOf(result),
	});
}
function describe(error) {
	try {
		const all = causes(error).flatMap(each => [each, ...Array.isArray(each?.errors) ? each.errors.slice(0, 5) : []]);
		const words = all.map(each => typeof each?.message === 'string' ? each.message || each.code
			: typeof each === 'object' ? plainJSON(each) : String(each));
		const { name = 'Error', constructor } = typeof error === 'object' && error || {};
		const stacks = all.map(each => each?.stack ?? (each?.message && plainJSON(each))).filter(stack => stack);
		return {
			name: shortened(name === 'Error' && error instanceof Error && constructor.name || name, 80),
			message: shortened([...new Set(words)].filter(text => text).join(': '), 1000),
			detail: stacks.map(stack => shortened(stack, 4000 / stacks.length)).join('\nCaused by: '),
		};
	}
	catch {
		return { name: 'Error', message: Object.prototype.toString.call(error), detail: '' };
	}
}
function variable(name, isNeeded = false) {
	try {
		const isAllowed = isNeeded || typeof Deno === 'undefined'
			|| Deno.permissions.querySync({ name: 'env', variable: name }).state === 'granted';
		return isAllowed ? process.env[name] : undefined;
	}
	catch {
		return undefined;
	}
}
const randomName = () => globalThis.crypto?.randomUUID?.()
	?? [Date.now(), Math.random(), Math.random()].map(number => number.toString(36).replace('0.', '')).join('-');
function platformOf(settings) {
	const warned = new Set();
	function warn(text, topic = text) {
		if (warned.has(topic) || warned.size >= 100)
			return;
		warned.add(topic);
		console.warn(`Tribe: ${text}`);
	}
	function checkOptions(call, options, known) {
		const names = known.split(' ');
		for (const name of typeof options === 'object' ? Object.keys(options ?? {}) : [String(options)]) {
			if (!names.includes(name))
				warn(`${call} ignores the option '${name}'; it knows ${names.join(', ')}`);
		}
	}
	function inBackground(work) {
		const quiet = work.catch(() => undefined);
		const platform = globalThis;
		try {
			const context = platform[Symbol.for('@next/request-context')] ?? platform[Symbol.for('@vercel/request-context')];
			if (settings.waitUntil)
				settings.waitUntil(quiet);
			else
				context?.get?.()?.waitUntil?.(quiet);
		}
		catch {
		}
	}
	function batched(interval, send) {
		let items = [];
		let sentAt = 0;
		let dueAt = 0;
		async function sendLater() {
			dueAt = Math.max(sentAt + interval, Date.now());
			await sleep(Math.min(dueAt - Date.now(), interval));
			sentAt = Date.now();
			const all = items;
			items = [];
			while (all.length) {
				let length = 0;
				const count = all.findIndex((item, index) => (length += item.length) > 300000 || index === 1000);
				await send(`[${all.splice(0, count > 0 ? count : all.length)}]`);
			}
		}
		return item => {
			if (!items.length || Date.now() > dueAt + 1000)
				inBackground(sendLater());
			if (items.length < 10000)
				items.push(JSON.stringify(item));
		};
	}
	return { warn, checkOptions, inBackground, batched };
}
const connectionTime = 3000;
function connect(settings) {
	const platform = platformOf(settings);
	const { warn, inBackground } = platform;
	let nodes;
	let token;
	platform.checkOptions('createTribe', settings, 'url token waitUntil');
	function allNodes() {
		if (nodes)
			return nodes;
		token = (settings.token ?? variable('TRIBE_TOKEN', settings.url === undefined))?.trim();
		if (token && /[^ -~]/.test(token)) {
			warn('TRIBE_TOKEN has a character that no token has, and is not sent');
			token = undefined;
		}
		const urls = (settings.url ?? variable('TRIBE_URL', true) ?? '').split(',');
		return nodes = urls.map(url => url.trim().replace(/\/+$/, '')).filter(url => url).map(url => ({
			url: url.includes('://') ? url : `http://${url}`, idle: [], distance: 0, failingSince: 0, askAgainAt: 0,
		}));
	}
	async function exchange(node, method, path, question) {
		const began = Date.now();
		node.idle = node.idle.filter(since => began - since < connectionTime);
		const isNew = node.idle.pop() === undefined;
		const patience = (!node.failingSince && question.patience || 250) + (isNew ? 750 : 0);
		const limit = patience + node.distance * (isNew ? 3 : 1) + (question.wait ?? 0);
		const controller = new AbortController();
		const abort = () => controller.abort(new Error(`no answer in ${limit} ms`));
		if (question.signal?.aborted)
			abort();
		question.signal?.addEventListener('abort', abort);
		let timer = after(limit / 2, () => {
			const due = Date.now() + limit / 2;
			timer = after(limit / 2, () => { timer = after(Date.now() > due + 100 ? patience : 0, abort); });
		});
		try {
			const response = await fetch(node.url + path, {
				method,
				headers: {
					'X-Request-Timeout': `${Math.round(patience * 0.8)}ms`,
					...token && { Authorization: `Bearer ${token}` },
					...question.body !== undefined && { 'Content-Type': 'application/json' },
					...question.headers,
				},
				...question.body !== undefined && { body: question.body },
				signal: controller.signal,
				cache: 'no-store',
			});
			clearTimeout(timer);
			timer = after(10000, abort);
			const { status, headers } = response;
			const text = await response.text();
			if (status === 503 && /^(draining|joining|refused)|"code":"draining"/.test(text)) {
				throw new Error('it does not serve now');
			}
			const isWebPage = headers.get('Content-Type')?.includes('html') && !headers.has('Cache-Status');
			if (isWebPage && status !== 413)
				throw new Error(`a web page came back, with status ${status}`);
			node.idle.push(Date.now());
			node.distance = Math.max(Math.min(node.distance || 500, Date.now() - began), 1);
			node.failingSince = 0;
			return { status, headers, text };
		}
		finally {
			clearTimeout(timer);
			question.signal?.removeEventListener('abort', abort);
		}
	}
	async function askNode(node, method, path, question) {
		for (let mayRepeat = node.distance > 0;; mayRepeat = false) {
			try {
				return await exchange(node, method, path, question);
			}
			catch (error) {
				if (isSignal(error))
					throw error;
				const { message } = describe(error);
				const reason = `${node.url.replace(/\/\/.*@/, '//')}: ${message.replace(/\/\/\S*@/, '//')}`;
				if (question.signal?.aborted)
					throw new TribeError(reason);
				node.idle = [];
				if (mayRepeat && /ECONNRESET|EPIPE|other side closed/.test(message))
					continue;
				const now = Date.now();
				node.failingSince ||= now;
				node.askAgainAt = now + Math.min(Math.max(now - node.failingSince, 500), 10000);
				if (!node.distance || /cert/i.test(message))
					warn(`cannot reach ${reason}`, node.url);
				throw new TribeError(reason);
			}
		}
	}
	async function ask(method, path, question = {}) {
		const all = allNodes();
		if (!all.length)
			throw new TribeError('TRIBE_URL is not set', 0, 'no_url');
		const failing = all.filter(node => node.failingSince);
		for (const node of failing.filter(node => node.askAgainAt < Date.now())) {
			node.askAgainAt = Date.now() + 10000;
			inBackground(askNode(node, 'GET', '/readyz', {}));
		}
		let reason = 'none did lately';
		for (const node of [...all.filter(node => !node.failingSince), ...question.insist ? failing : []]) {
			try {
				return await askNode(node, method, path, question);
			}
			catch (error) {
				if (!(error instanceof TribeError))
					throw error;
				reason = error.message;
				if (question.signal?.aborted)
					break;
			}
		}
		throw new TribeError(`No Tribe node answers (${reason})`);
	}
	async function tryToAsk(method, path, question) {
		const answer = await ask(method, path, question).catch(error => {
			if (isSignal(error))
				throw error;
			return undefined;
		});
		if (!answer || answer.status < 400 || [404, 409].includes(answer.status))
			return answer;
		const { status, code, message } = problemOf(answer);
		if (status < 500)
			warn(`a node refuses ${method} ${path.replace(/\?.*/, '')}: ${message}`, code + status);
		return undefined;
	}
	return { ...platform, ask, tryToAsk, hasNodes: () => allNodes().length > 0 };
}
function problemOf({ status, text }) {
	let problem = {};
	try {
		problem = Object(JSON.parse(text));
	}
	catch {
	}
	const { title = 'Refused', detail = 'no reason given', code = 'unknown', errors = [] } = problem;
	const faults = errors.map(fault => `${fault.pointer ?? fault.parameter ?? fault.header ?? ''} ${fault.detail}`.trim());
	return new TribeError(`${status} ${title}: ${faults.join('; ') || detail}`, status, code);
}
const leaseField = 'X-Tribe-Refresh';
const loadTime = 20000;
const memoryMax = 8000000;
const memoryTime = 60000;
function cacheOver({ tryToAsk, inBackground, hasNodes, warn, checkOptions }) {
	const memory = new Map();
	let memorySize = 0;
	const loading = new Map();
	let changes = 0;
	function forget(key) {
		memorySize -= memory.get(key)?.text.length ?? 0;
		memory.delete(key);
	}
	function remember(key, text, milliseconds) {
		forget(key);
		memory.set(key, { text, until: Date.now() + (hasNodes() ? Math.min(milliseconds, memoryTime) : milliseconds) });
		memorySize += text.length;
		for (const oldest of memory.keys()) {
			if (memorySize <= memoryMax)
				break;
			forget(oldest);
		}
	}
	function recall(key) {
		const entry = memory.get(key);
		return entry && entry.until > Date.now() ? entry.text : undefined;
	}
	function rememberAnswer(key, { headers, text }) {
		const ttl = /ttl=(-?\d+)/.exec(headers.get('Cache-Status') ?? '')?.[1];
		remember(key, text, ttl === undefined ? Infinity : Number(ttl) * 1000);
	}
	function readOptions(call, options) {
		checkOptions(call, options, 'ttl stale tags');
		try {
			const ttl = inMilliseconds(options.ttl ?? Infinity, 'ttl');
			const stale = inMilliseconds(options.stale ?? 0, 'stale');
			if (ttl <= 0)
				throw new Error(`ttl: ${options.ttl} is over at once`);
			const query = [
				ttl < Infinity && `ttl=${spanText(ttl)}`,
				ttl < Infinity && stale > 0 && `stale=${spanText(Math.min(stale, 3650 * 86400000))}`,
				options.tags?.length && `tags=${[options.tags].flat().map(segment)}`,
			];
			return { ttl, query: query.filter(part => part).join('&') };
		}
		catch (error) {
			warn(`${call} caches nothing: ${describe(error).message}`);
			return undefined;
		}
	}
	function textOf(value) {
		try {
			return encode(value, true, warn).text;
		}
		catch (error) {
			warn(`cannot cache this value: ${describe(error).message}`);
			return undefined;
		}
	}
	const giveBack = (key, lease) => tryToAsk('DELETE', `/v1/cache/${segment(key)}/refresh`, { headers: { [leaseField]: lease } });
	async function store(key, text, { query }, lease) {
		const answer = await tryToAsk('PUT', `/v1/cache/${segment(key)}?${query}`, {
			body: text, patience: 1000, ...lease && { headers: { [leaseField]: lease } },
		});
		if (lease && !answer)
			await giveBack(key, lease);
		return answer !== undefined && answer.status < 300;
	}
	async function loadAndStore(key, load, storing, lease) {
		const before = changes;
		let text;
		try {
			const value = await load();
			text = textOf(value);
			if (text === undefined)
				return () => value;
		}
		finally {
			if (lease && text === undefined)
				inBackground(giveBack(key, lease));
		}
		if (changes === before)
			remember(key, text, storing.ttl);
		if (lease)
			inBackground(store(key, text, storing, lease));
		return () => decode(text);
	}
	async function findOrLoad(key, load, storing) {
		const path = `/v1/cache/${segment(key)}?refresh=${spanText(loadTime)}`;
		let answer = await tryToAsk('GET', path);
		if (answer?.status === 404 && !answer.headers.has(leaseField)) {
			answer = await tryToAsk('GET', `${path}&wait=${spanText(loadTime)}`, { wait: loadTime });
		}
		const lease = answer?.headers.get(leaseField);
		if (answer?.status === 200) {
			const { text } = answer;
			rememberAnswer(key, answer);
			if (lease)
				inBackground(loadAndStore(key, load, storing, lease));
			return () => decode(text);
		}
		const text = answer ? undefined : recall(key);
		return text === undefined ? loadAndStore(key, load, storing, lease) : () => decode(text);
	}
	function share(key, begin, isPatient = false) {
		const other = loading.get(key);
		const left = (other?.until ?? 0) - Date.now();
		if (other && left > 0) {
			const joined = other.found.catch(error => isSignal(error) ? begin() : Promise.reject(error));
			return isPatient ? joined : within(left + 10, joined, () => share(key, begin, true));
		}
		const found = begin().finally(() => {
			if (loading.get(key)?.found === found)
				loading.delete(key);
		});
		loading.set(key, { found, until: Date.now() + loadTime });
		return found;
	}
	function hasChanged(key) {
		changes++;
		for (const each of key === undefined ? [...memory.keys()] : [key])
			forget(each);
		if (key === undefined)
			loading.clear();
		else
			loading.delete(key);
	}
	async function remove(path, key) {
		const answer = await tryToAsk('DELETE', path, { patience: key === undefined ? 5000 : 2000, insist: true });
		hasChanged(key);
		return answer ? answer.status < 300 : !hasNodes();
	}
	return {
		async cacheWithRefresh(key, load, options = {}) {
			const storing = readOptions('cacheWithRefresh', options);
			return storing ? (await share(key, () => findOrLoad(key, load, storing)))() : load();
		},
		async get(key) {
			const answer = await tryToAsk('GET', `/v1/cache/${segment(key)}`);
			if (answer?.status === 200)
				rememberAnswer(key, answer);
			else if (answer)
				forget(key);
			const text = answer?.status === 200 ? answer.text : recall(key);
			return text === undefined ? null : decode(text);
		},
		async set(key, value, options = {}) {
			const storing = readOptions('set', options);
			const text = textOf(value);
			if (!storing || text === undefined)
				return false;
			const isStored = await store(key, text, storing);
			hasChanged(key);
			remember(key, text, storing.ttl);
			return isStored || !hasNodes();
		},
		del: (key) => remove(`/v1/cache/${segment(key)}`, key),
		invalidate(values) {
			checkOptions('invalidate', values, 'tag prefix');
			const parts = ['tag', 'prefix'].filter(name => values[name] !== undefined);
			return remove(`/v1/cache?${parts.map(name => `${name}=${segment(values[name])}`).join('&')}`);
		},
	};
}
const restartTime = 2000;
const typedTag = 'tribe:typed';
const payloadOf = ({ payload, tags }) => tags?.includes(typedTag) ? decode(JSON.stringify(payload)) : payload;
const isPassing = (error) => error instanceof TribeError
	&& (error.status >= 500 || error.status === 429 || ['unreachable', 'idempotency_key_in_flight'].includes(error.code));
function jobRequestsOver({ ask }) {
	const outages = new Set();
	async function insist(path, content, deadline, question = {}) {
		const body = content && { body: JSON.stringify(content) };
		for (let pause = 100;; pause = Math.min(pause * 2, 2000)) {
			try {
				const answer = await ask(body ? 'POST' : 'GET', path, { patience: 5000, ...question, ...body, insist: true });
				if (answer.status >= 300)
					throw problemOf(answer);
				return JSON.parse(answer.text || '{}');
			}
			catch (error) {
				if (!isPassing(error) || Date.now() + pause > deadline || question.signal?.aborted)
					throw error;
			}
			await sleep(pause * (0.5 + Math.random() / 2));
		}
	}
	async function askQueue(queue, path, content, question) {
		try {
			const answer = await insist(path, content, Date.now() + (outages.has(queue) ? 0 : restartTime), question);
			outages.delete(queue);
			return answer;
		}
		catch (error) {
			if (isPassing(error))
				outages.add(queue);
			throw error;
		}
	}
	return { insist, askQueue };
}
function jobsOver({ warn }, { insist, askQueue }) {
	const askAbout = (id, rest, content, wait = 0) => insist(`/v1/jobs/${segment(id)}${rest}`, content, Date.now() + restartTime, { wait }).catch(error => {
		if (error instanceof TribeError && [404, 409].includes(error.status))
			return null;
		throw error;
	});
	return {
		async enqueue(type, payload, options = {}) {
			const { idempotencyKey, delay, unique, ...rest } = options;
			if (rest.runAt instanceof Date && Number.isNaN(+rest.runAt))
				throw optionError('runAt is an invalid Date');
			const { text, hasTypes } = encode(payload, false, warn);
			const path = `/v1/jobs${idempotencyKey ? '' : '?keyFor=10m'}`;
			const key = idempotencyKey ? String(idempotencyKey).replace(/[^ -~]+/g, segment) : newKey();
			const { id, duplicate } = await askQueue(options.queue ?? 'default', path, {
				type, payload, ...rest,
				...hasTypes && { payload: JSON.parse(text), tags: [...rest.tags ?? [], typedTag] },
				...delay !== undefined && { delay: spanText(Math.max(inMilliseconds(delay, 'delay'), 0)) },
				...unique !== undefined && { unique: { key: unique, until: 'finished' } },
			}, { headers: { 'Idempotency-Key': key } });
			return { id, duplicate: duplicate === true };
		},
		async getJob(id, options = {}) {
			const wait = Math.max(inMilliseconds(options.wait ?? 0, 'wait'), 0);
			const job = id ? await askAbout(id, wait ? `?wait=${spanText(wait)}` : '', undefined, wait) : null;
			return job && { ...job, payload: payloadOf(job) };
		},
		cancelJob: async (id) => await askAbout(id, '/cancel', {}) !== null,
		retryJob: async (id) => await askAbout(id, '/retry', {}) !== null,
	};
}
const newKey = () => `${Date.now().toString(36)}-${randomName()}`;
const workOptions = 'queue concurrency lease timeout isFailure keepResult';
const resultMax = 65536;
const pauseMax = 10000;
function workersOver({ warn, checkOptions }, { insist, askQueue }) {
	function kept(value) {
		try {
			const text = plainJSON(value) ?? 'null';
			if (new TextEncoder().encode(text).length > resultMax)
				throw new Error('it has more than 64 KiB');
			return { result: JSON.parse(text) };
		}
		catch (error) {
			warn(`the result of a job is not kept: ${describe(error).message}`);
			return {};
		}
	}
	async function attempt(job, plan, controller) {
		const { token, payload, ...details } = job;
		try {
			const result = await limited(plan.timeout, controller, () => plan.handler(payloadOf(job), { ...details, signal: controller.signal }));
			const error = returnedError(result, plan.isFailure);
			if (error)
				throw error;
			return { word: 'complete', report: plan.keepResult ? kept(result) : {} };
		}
		catch (error) {
			if (isSignal(error)) {
				warn(`the handler of '${job.type}' ended with a signal of Next.js, so its job stays in the queue`);
				return { word: 'release', report: { retryIn: '1m' }, error };
			}
			const { name, ...words } = describe(error);
			const isLast = Object(error).isDiscard === true || name === 'Discard';
			return { word: 'fail', report: { error: { class: name, ...words }, ...isLast && { retry: false } }, error };
		}
	}
	async function perform(job, plan) {
		const { token } = job;
		const { lease } = plan;
		const path = `/v1/jobs/${segment(job.id)}`;
		const controller = new AbortController();
		let extendedAt = Date.now();
		const heartbeat = setInterval(() => {
			insist(`${path}/extend`, { token, lease: spanText(lease) }, Date.now() + lease / 3).then(() => { extendedAt = Date.now(); }, error => { if ([404, 409].includes(error.status) || Date.now() > extendedAt + lease)
				controller.abort(); });
		}, lease / 3);
		const ending = await attempt(job, plan, controller).finally(() => clearInterval(heartbeat));
		const isNoted = await insist(`${path}/${ending.word}`, { token, ...ending.report }, Date.now() + lease).then(() => true, () => false);
		return { ...ending, isNoted };
	}
	async function work(type, handler, options, stopping) {
		const { queue = 'default', concurrency = 1, max = Infinity } = options;
		const lease = inMilliseconds(options.lease ?? '30s', 'lease');
		const plan = { ...options, handler, lease, timeout: inMilliseconds(options.timeout ?? Infinity, 'timeout') };
		const wait = stopping ? 20000 : 0;
		const ends = stopping ? Infinity : Date.now() + inMilliseconds(options.time ?? '50s', 'time');
		const worker = `${variable('HOSTNAME') || 'client'}-${randomName().slice(-6)}`;
		const counts = { done: 0, failed: 0 };
		const running = new Set();
		let [started, pausedUntil] = [0, 0];
		let signal;
		function start(job) {
			const run = perform(job, plan).then(({ word, error, isNoted }) => {
				running.delete(run);
				if (word === 'release')
					signal = error;
				else
					counts[isNoted && word === 'complete' ? 'done' : 'failed']++;
				if (statusOf(error) === 429)
					pausedUntil = Date.now() + Math.min(retryAfterOf(error) ?? 1000, pauseMax);
			});
			running.add(run);
			started++;
		}
		while (started < max && Math.max(Date.now(), pausedUntil) < ends && !stopping?.aborted) {
			if (pausedUntil > Date.now())
				await sleep(pausedUntil - Date.now());
			const wasBusy = running.size > 0;
			let jobs = [];
			try {
				({ jobs } = await askQueue(queue, `/v1/queues/${segment(queue)}/lease`, {
					worker, types: [type], max: Math.min(concurrency - running.size, max - started, 1000),
					lease: spanText(lease), wait: spanText(wait),
				}, { wait, signal: stopping }));
			}
			catch (error) {
				if (!stopping && !started)
					throw error;
				if (isSignal(error))
					signal = error;
				if (!stopping || stopping.aborted)
					break;
				if (!isPassing(error))
					warn(`the worker for '${type}' gets no jobs: ${describe(error).message}`);
				await sleep(1000);
			}
			jobs.forEach(start);
			const isEmpty = !jobs.length && !stopping;
			if (isEmpty && !wasBusy)
				break;
			if (running.size && (isEmpty || running.size >= concurrency))
				await Promise.race(running);
		}
		await Promise.all(running);
		if (signal && !stopping)
			throw signal;
		return counts;
	}
	return {
		processQueue(type, handler, options = {}) {
			checkOptions('processQueue', options, `${workOptions} max time`);
			return work(type, handler, options);
		},
		worker(type, handler, options = {}) {
			checkOptions('worker', options, workOptions);
			const controller = new AbortController();
			const ended = work(type, handler, options, controller.signal).catch(error => warn(`the worker for '${type}' cannot start: ${describe(error).message}`));
			return {
				async stop() {
					controller.abort();
					await ended;
				},
			};
		},
	};
}
const verdictTime = 5000;
const doubtTime = 200;
const ownRule = { calls: 20, window: 30000, inARow: 5, openFor: 5000 };
function ownBreaker() {
	let calls = [];
	let streak = { since: 0, count: 0 };
	let openUntil = 0;
	return {
		allows() {
			if (Date.now() < openUntil)
				return false;
			if (openUntil)
				openUntil = Date.now() + ownRule.openFor;
			return true;
		},
		note(failed) {
			const now = Date.now();
			if (!failed && openUntil) {
				openUntil = 0;
				calls = [];
			}
			streak = { since: streak.count ? streak.since : now, count: failed ? streak.count + 1 : 0 };
			calls = [...calls, { at: now, failed }].slice(-ownRule.calls).filter(call => now - call.at < ownRule.window);
			const isFrequent = calls.length === ownRule.calls && calls.filter(call => call.failed).length * 2 >= calls.length;
			const isLasting = streak.count >= ownRule.inARow && now - streak.since > ownRule.window;
			if (isFrequent || isLasting)
				openUntil = now + ownRule.openFor;
		},
	};
}
function makeBreaker(name, { tryToAsk, batched, checkOptions }, track) {
	const path = `/v1/breakers/${segment(name)}`;
	const own = ownBreaker();
	let verdict = { state: '', heardAt: 0, deniedUntil: 0 };
	let slowAfter;
	let failedAt = 0;
	function hear(answer) {
		if (answer?.status !== 200 || !answer.headers.get('Content-Type')?.includes('json'))
			return undefined;
		const said = JSON.parse(answer.text);
		const { state, retryAfter = '5s' } = said;
		const heardAt = Date.now();
		const isOpen = state === 'open' || state === 'forced_open' || said.allow === false;
		verdict = { state, heardAt, deniedUntil: isOpen ? heardAt + inMilliseconds(retryAfter, 'retryAfter') : 0 };
		slowAfter = said.slowAfter && inMilliseconds(said.slowAfter, 'slowAfter');
		return said;
	}
	const send = batched(200, async (reports) => {
		hear(await tryToAsk('POST', `${path}/report`, { body: `{"reports":${reports}}` }));
	});
	async function askPermission() {
		const now = Date.now();
		const age = now - verdict.heardAt;
		if (age < verdictTime && now < verdict.deniedUntil)
			return { allow: false };
		const isTrusted = age < (verdict.heardAt < failedAt + 1000 ? doubtTime : verdictTime);
		if (isTrusted && ['closed', 'disabled', 'observe'].includes(verdict.state))
			return { allow: true };
		return hear(await tryToAsk('POST', `${path}/acquire`)) ?? { allow: own.allows() };
	}
	function watch(token) {
		const began = performance.now();
		const isProbe = verdict.state === 'half_open';
		let wasRunning = false;
		function report(outcome, details) {
			if (outcome === 'failure' || outcome === 'running')
				failedAt = Date.now();
			const duration = spanText(Math.min(performance.now() - began, 86400000));
			send({ outcome, duration, ...details, ...token ? { token } : { local: true }, ...wasRunning && { wasRunning } });
		}
		const timer = slowAfter && after(slowAfter, () => {
			report('running');
			wasRunning = true;
		});
		return (failure) => {
			clearTimeout(timer);
			if (failure && isSignal(failure.error)) {
				if (isProbe || wasRunning)
					report('ignored');
				return;
			}
			track.operation(name, !failure, performance.now() - began);
			own.note(!!failure && (failure.isCertain || !isCallerError(failure.error)));
			if (!failure)
				return report('success');
			const { error, isCertain } = failure;
			const retryAfter = retryAfterOf(error);
			report(isBadQuery(error) ? 'ignored' : 'failure', {
				class: describe(error).name, status: isCertain ? undefined : statusOf(error),
				retryAfter: retryAfter && spanText(retryAfter),
			});
		};
	}
	async function call(work, fallback, options) {
		checkOptions('a breaker', options ?? {}, 'timeout throwCallerErrors isFailure');
		const timeout = inMilliseconds(options?.timeout ?? Infinity, 'timeout');
		const { allow, token } = await askPermission();
		if (!allow) {
			if (fallback !== undefined)
				return fallback;
			throw new TribeError(`The circuit breaker '${name}' is open`, 503, 'breaker_open');
		}
		const finish = watch(token);
		try {
			const controller = new AbortController();
			const result = await limited(timeout, controller, () => options ? work(controller.signal) : work());
			const error = returnedError(result, options?.isFailure);
			finish(error && { error, isCertain: !!options?.isFailure });
			return result;
		}
		catch (error) {
			finish({ error });
			if (fallback === undefined || isSignal(error) || options?.throwCallerErrors && isCallerError(error))
				throw error;
			return fallback;
		}
	}
	return { call };
}
function breakersOver(connection, track) {
	const breakers = new Map();
	function breaker(name) {
		const known = breakers.get(name) ?? makeBreaker(name, connection, track);
		breakers.set(name, known);
		return known;
	}
	return {
		breaker,
		safeStripeCall: breaker('stripe').call,
		safeEmailCall: breaker('email').call,
		safeDatabaseCall: breaker('database').call,
	};
}
function metricsOver({ tryToAsk, batched, inBackground }) {
	const report = batched(1000, events => tryToAsk('POST', '/v1/metrics/events', { body: `{"events":${events}}`, patience: 1000 }));
	const name = (text) => shortened(text, 80) || 'unknown';
	const duration = (milliseconds) => Math.min(Math.max(Number(milliseconds), 0), 86400000) / 1000 || 0;
	const statusCode = (status) => status >= 100 && status < 600 ? Math.floor(Number(status)) : 500;
	const track = {
		request: (route, status, milliseconds) => report({ kind: 'request', route: name(route), status: statusCode(status), duration: duration(milliseconds) }),
		query: milliseconds => report({ kind: 'query', duration: duration(milliseconds) }),
		user: id => report({ kind: 'user', id: name(id) }),
		error(error, route) {
			if (isSignal(error))
				return;
			const { name: kind, message } = describe(error);
			report({ kind: 'error', class: name(kind), message: shortened(message, 500), ...route && { route: name(route) } });
		},
		operation: (service, ok, milliseconds) => report({
			kind: 'operation', name: name(service), outcome: ok ? 'success' : 'failure', duration: duration(milliseconds),
		}),
	};
	function withMetrics(handler, route) {
		return async (...all) => {
			const began = performance.now();
			function count(status, failure) {
				const took = performance.now() - began;
				const send = (params) => {
					const pattern = route ?? routeOf(String(Object(all[0]).url), Object(params));
					if (failure)
						track.error(failure.error, pattern);
					track.request(pattern, status, took);
				};
				const params = route === undefined && Object(all[1]).params;
				inBackground((async () => send(params?.then ? await within(100, params, () => ({})) : params))());
			}
			try {
				const response = await handler(...all);
				count(response?.status ?? 200);
				return response;
			}
			catch (error) {
				if (!isSignal(error))
					count(500, { error });
				const [, kind, status] = /^NEXT_(REDIRECT|NOT_FOUND|HTTP).*?(?:;(\d{3});?)?$/s.exec(Object(error).digest) ?? [];
				if (kind)
					count(Number(status ?? (kind === 'REDIRECT' ? 307 : 404)));
				throw error;
			}
		};
	}
	return { track, withMetrics };
}
const idLike = /^(\d+|[\da-f]{8}-[\da-f-]{27}|[\da-f]{24,}|(?=.*\d)([a-z\d]{20,}|[a-z]+_[a-z\d]{14,}))$/i;
function routeOf(url, params) {
	const parts = url.replace(/^\w+:\/\/[^/]+|[?#].*/g, '').split('/');
	let end = parts.length;
	for (const [name, value] of Object.entries(params).reverse()) {
		const values = [value].flat().map(each => unescaped(String(each)));
		let place = values.length ? end - values.length : -1;
		while (place >= 0 && values.some((each, index) => unescaped(parts[place + index]) !== each))
			place--;
		if (place < 0)
			continue;
		parts.splice(place, values.length, `:${name}${Array.isArray(value) ? '*' : ''}`);
		end = place;
	}
	return parts.map(part => idLike.test(part) ? ':id' : part).join('/') || '/';
}
function unescaped(text) {
	try {
		return decodeURIComponent(text);
	}
	catch {
		return text;
	}
}
const adminRoutes = {
	'/api/health': ['GET', 'HEAD'],
	'/api/admin/metrics': ['GET', 'HEAD'],
	'/api/admin/circuit-breakers': ['GET', 'HEAD', 'POST'],
};
const respond = (status, content) => new Response(typeof content === 'string' ? content : JSON.stringify(content), { status, headers: { 'Content-Type': 'application/json', 'Cache-Control': 'no-store' } });
const adminOver = ({ ask, warn }) => isAdmin => async (request) => {
	const { pathname } = new URL(request.url);
	const path = Object.keys(adminRoutes).find(route => pathname.replace(/\/$/, '').endsWith(route));
	if (!path)
		return respond(404, { error: 'Not found' });
	if (!adminRoutes[path].includes(request.method))
		return respond(405, { error: 'Method not allowed' });
	const isAllowed = await isAdmin(request) === true;
	if (!isAllowed && path !== '/api/health')
		return respond(403, { error: 'For administrators only' });
	const isChange = request.method === 'POST';
	if (isChange && !request.headers.get('Content-Type')?.startsWith('application/json')) {
		return respond(415, { error: 'Send Content-Type: application/json' });
	}
	try {
		const answer = await ask(isChange ? 'POST' : 'GET', path, {
			patience: 3000, insist: true, ...isChange && { body: await request.text() },
		});
		if ([401, 403].includes(answer.status))
			throw problemOf(answer);
		if (isAllowed)
			return respond(answer.status, answer.text);
		const { status, score } = JSON.parse(answer.text);
		return respond(answer.status, { status: score === undefined ? 'unknown' : status, score });
	}
	catch (error) {
		if (isSignal(error))
			throw error;
		const { message } = describe(error);
		warn(`${path} cannot be served: ${message}`, path);
		return respond(503, { status: 'unknown', ...isAllowed && { error: message } });
	}
};
export function createTribe(settings = {}) {
	const connection = connect(settings);
	const metrics = metricsOver(connection);
	const requests = jobRequestsOver(connection);
	return {
		...cacheOver(connection), ...jobsOver(connection, requests), ...workersOver(connection, requests),
		...breakersOver(connection, metrics.track), ...metrics, adminHandler: adminOver(connection),
	};
}
const standard = createTribe();
export const cacheWithRefresh = standard.cacheWithRefresh;
export const get = standard.get;
export const set = standard.set;
export const del = standard.del;
export const invalidate = standard.invalidate;
export const enqueue = standard.enqueue;
export const processQueue = standard.processQueue;
export const worker = standard.worker;
export const getJob = standard.getJob;
export const cancelJob = standard.cancelJob;
export const retryJob = standard.retryJob;
export const breaker = standard.breaker;
export const safeStripeCall = standard.safeStripeCall;
export const safeEmailCall = standard.safeEmailCall;
export const safeDatabaseCall = standard.safeDatabaseCall;
export const track = standard.track;
export const withMetrics = standard.withMetrics;
export const adminHandler = standard.adminHandler;

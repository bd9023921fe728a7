// Views describe the elements they want, and `render` changes only what differs. So focus, selection and
// scroll positions survive an update every second.
//
// Text is always inserted as text. There is no way to insert markup, and the Content-Security-Policy would block it.

const svgTags = new Set(['svg', 'path', 'g', 'line', 'circle', 'rect', 'polygon', 'polyline', 'title'])
const svgNamespace = 'http://www.w3.org/2000/svg'
// Users change these too, so they are only set when the description changes.
const properties = new Set(['value', 'checked', 'selected', 'open', 'indeterminate'])

class Element {
  constructor(tag, parts) {
    this.tag = tag
    this.attributes = parts[0]?.constructor === Object ? parts.shift() : {}
    this.children = flat(parts)
  }
}

/**
 * Describes elements: `h.p({ class: 'note' }, 'Hello ', h.b(name))`. Attributes are optional. Children are elements,
 * text, numbers and arrays of these; null and false are skipped.
 */
export const h = new Proxy({}, { get: (known, tag) => (known[tag] ??= (...parts) => new Element(tag, parts)) })

const flat = (children) => children.flat(Infinity).filter((child) => child != null && child !== false && child !== true)

const described = new WeakMap()

/** Replaces the children of `parent` with what is described. */
export function render(parent, ...children) {
  const wanted = flat(children)
  const keys = new Set(wanted.map((child) => child.attributes?.key).filter((key) => key != null))
  const keyed = new Map()
  for (const node of [...parent.childNodes]) {
    const key = described.get(node)?.attributes.key
    if (key == null) continue
    if (keys.has(key) && !keyed.has(key)) keyed.set(key, node)
    else remove(node)
  }
  let place = parent.firstChild
  for (const child of wanted) {
    const node = match(child, place, keyed) ?? create(child, parent)
    if (node === place) place = place.nextSibling
    else parent.insertBefore(node, place)
    update(node, child)
  }
  while (place) {
    const next = place.nextSibling
    remove(place)
    place = next
  }
}

/** The element that takes the focus if `node` disappears while it has it. */
export const focusKeeper = (node) => node?.parentElement?.closest('[data-keeps-focus]')

function remove(node) {
  if (node.contains(document.activeElement)) focusKeeper(node)?.focus({ preventScroll: true })
  node.remove()
}

/** An existing node that can be reused for `child`. */
function match(child, place, keyed) {
  if (typeof child !== 'object') return place?.nodeType === Node.TEXT_NODE ? place : null
  const { key } = child.attributes
  const node = key != null ? keyed.get(key) : place
  const former = node && described.get(node)
  return former?.tag === child.tag && former.attributes.key === key ? node : null
}

function create(child, parent) {
  if (typeof child !== 'object') return document.createTextNode('')
  const isSVG = svgTags.has(child.tag) && (child.tag === 'svg' || parent.namespaceURI === svgNamespace)
  return isSVG ? document.createElementNS(svgNamespace, child.tag) : document.createElement(child.tag)
}

function update(node, child) {
  if (typeof child !== 'object') {
    const text = String(child)
    if (node.data !== text) node.data = text
    return
  }
  const former = described.get(node)
  described.set(node, child)
  for (const name of Object.keys(former?.attributes ?? {})) {
    if (!(name in child.attributes)) assign(node, name, null)
  }
  const late = []
  for (const [name, value] of Object.entries(child.attributes)) {
    if (former?.attributes[name] === value && name !== 'style') continue
    // A select needs its options before its value.
    if (name === 'value') late.push([name, value])
    else assign(node, name, value)
  }
  render(node, child.children)
  for (const [name, value] of late) assign(node, name, value)
  if (!former) child.attributes.onceThere?.(node)
}

function assign(node, name, value) {
  if (name === 'key' || name === 'onceThere') return
  if (name.startsWith('on')) node[name] = value
  else if (name === 'style') for (const [key, text] of Object.entries(value ?? {})) node.style.setProperty(key, text)
  else if (properties.has(name)) node[name] = value ?? ''
  else if (value == null || value === false) node.removeAttribute(name)
  else node.setAttribute(name, value === true ? '' : value)
}

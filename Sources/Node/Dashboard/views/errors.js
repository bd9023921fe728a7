// The errors that applications report, by class and route.

import { h } from '../dom.js'
import { get } from '../api.js'
import { ago, exact, full } from '../format.js'
import { page, Resource } from '../live.js'
import { button, empty, problem, section } from '../parts.js'

/**
 * @typedef {{ class: string, route: ?string, count: number, firstSeen: string, lastSeen: string, example: string }}
 *   ErrorGroup
 */

const rowsMax = 6

let isWhole = false
/** @type {Set<string>} The open errors. They stay in the list when newer ones arrive. */
const opened = new Set()

/** @type {(group: ErrorGroup) => string} */
const keyOf = (group) => JSON.stringify([group.class, group.route])

/** @returns {Resource} */
export function loadErrors() {
  isWhole = false
  opened.clear()
  return new Resource((signal) => get('/v1/metrics/errors', signal), 15_000)
}

/**
 * @param {Resource} errors
 * @param {string | false} [note]
 */
export function errorList(errors, note) {
  const groups = errors.data?.items ?? []
  const shown = groups.filter((group, index) => isWhole || index < rowsMax || opened.has(keyOf(group)))
  const toggle = () => {
    isWhole = !isWhole
    page.draw()
  }
  return section(
    'Application errors',
    { key: 'errors', note },
    problem(errors.problem),
    groups.length === 0
      ? !errors.problem && empty(errors.data ? 'No errors reported.' : 'Loading…')
      : h.ul({ class: 'errors', key: 'list' }, shown.map(item)),
    groups.length > rowsMax &&
      h.p({ class: 'pages' }, button(isWhole ? 'Show fewer errors' : `Show all ${groups.length} errors`, toggle))
  )
}

/** @param {ErrorGroup} group */
function item(group) {
  const key = keyOf(group)
  return h.li(
    { key },
    h.details(
      { ontoggle: ({ target }) => (target.open ? opened.add(key) : opened.delete(key)) },
      h.summary(
        h.b(group.class),
        group.route && h.code(group.route),
        h.small(`${exact(group.count)} ×, ${ago(group.lastSeen)}`),
        h.span({ class: 'example' }, group.example)
      ),
      group.example && h.pre({ tabindex: 0 }, group.example),
      h.small(`First seen ${full(group.firstSeen)}, last ${full(group.lastSeen)}`)
    )
  )
}

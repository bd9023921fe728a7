// Components shared by the views.

import { focusKeeper, h, render } from './dom.js'
import { count, percent } from './format.js'
import { page } from './live.js'
import { faultOf } from './source.js'

const shapes = {
  good: () => h.circle({ cx: 6, cy: 6, r: 4.5 }),
  warn: () => h.polygon({ points: '6,0.8 11.8,11.2 0.2,11.2' }),
  bad: () => h.rect({ x: 1, y: 1, width: 10, height: 10, rx: 1 }),
  idle: () => h.circle({ class: 'hollow', cx: 6, cy: 6, r: 4 }),
  busy: () => [h.circle({ class: 'hollow', cx: 6, cy: 6, r: 4 }), h.path({ d: 'M6 2a4 4 0 0 1 0 8z' })]
}

/** States are shown by shape and word. Colour is never the only difference. */
export const shape = (tone) =>
  h.svg({ class: `shape ${tone}`, viewBox: '0 0 12 12', 'aria-hidden': 'true' }, shapes[tone]())
export const state = (tone, word) => h.span({ class: `state ${tone}` }, shape(tone), word)

/** Looks a state up in a table of `[tone, word]`. A newer node may have states that this table lacks. */
export const stateIn = (table, name) => state(...(table[name] ?? ['idle', name]))

/** A share of failures, as a warning from the level on at which health checks warn. */
export const share = (rate) => (rate > 0.05 ? state('warn', percent(rate)) : percent(rate))

/** A bar with a label. From `warnAt` on it is shown as a warning. */
export const meter = (part, label, warnAt = 0.9) =>
  h.span(
    { class: 'meter' },
    h.svg(
      { viewBox: '0 0 100 6', preserveAspectRatio: 'none', 'aria-hidden': 'true' },
      h.rect({ class: 'track', width: 100, height: 6 }),
      h.rect({
        class: part >= warnAt ? 'fill warn' : 'fill',
        width: Math.min(100, Math.max(0, part * 100)),
        height: 6
      })
    ),
    h.span(label ?? percent(part))
  )

/** A card with a heading and optional actions. */
export const section = (title, { id, actions, note, ...more } = {}, ...children) =>
  h.section(
    { 'aria-label': title, class: 'card', ...more },
    h.header(
      h.h2({ id }, title),
      note && h.span({ class: 'note' }, note),
      actions && h.div({ class: 'actions' }, actions)
    ),
    children
  )

export const empty = (...text) => h.p({ class: 'empty' }, text)

const classOf = ({ number, class: more }) => [number && 'number', more].filter(Boolean).join(' ') || null

const heading = (column) =>
  h.th(
    { scope: 'col', class: classOf(column), 'aria-sort': column.sort },
    column.onSort
      ? button(column.name, column.onSort, { class: 'sort' })
      : column.name || h.span({ class: 'unseen' }, 'Actions')
  )

/**
 * columns: [{ name, number, class, cell, sort, onSort }]. Columns with the class `more` are hidden on phones. `key`
 * identifies a row between updates.
 */
export const table = (title, columns, rows, key) =>
  h.div(
    { class: 'scroll', role: 'group', 'aria-label': title, tabindex: 0 },
    h.table(
      h.thead(h.tr(columns.map(heading))),
      h.tbody(
        rows.map((row) =>
          h.tr(
            { key: key(row), class: row.rowClass },
            columns.map((column) => h.td({ class: classOf(column) }, column.cell(row)))
          )
        )
      )
    )
  )

export const figure = (name, value, note) => h.div({ class: 'figure' }, h.dt(name), h.dd(value, note && h.small(note)))

export const button = (text, onclick, more = {}) => h.button({ type: 'button', onclick, ...more }, text)

const isRepeated = (click) => click.detail > 1
const busySubjects = new Set()

/**
 * Makes a click handler that does nothing while another action on `subject` is running. It also ignores the second half
 * of a double click, because a quick redraw can put another button under the pointer.
 * @param {string} subject
 * @param {() => Promise<void>} action
 */
export const guarded = (subject, action) => async (click) => {
  if (isRepeated(click) || busySubjects.has(subject)) return
  busySubjects.add(subject)
  try {
    await action()
  } finally {
    busySubjects.delete(subject)
  }
}

export const ranges = { '1h': 'Last hour', '1d': 'Last day', '7d': 'Last week', '14d': 'Last two weeks' }

/**
 * @param {keyof ranges} range
 * @param {(range: string) => void} choose
 */
export const rangeSelector = (range, choose) =>
  h.select(
    { class: 'range', 'aria-label': 'Time range', value: range, onchange: (event) => choose(event.target.value) },
    Object.entries(ranges).map(([word, text]) => h.option({ value: word }, text))
  )

export const problem = (error) =>
  error &&
  h.p(
    { class: 'problem', role: 'alert' },
    shape('bad'),
    error.code === 'forbidden' ? `${error.message} Sign in with another token to see this.` : error.message
  )

export const badge = (number, tone) => number > 0 && h.span({ class: `badge ${tone}` }, count(number))

// MARK: Messages and dialogs

const news = { text: null, tone: 'good', timer: null }

function dismiss() {
  news.text = null
  page.draw()
}

/** Shows a message for a few seconds. A warning can be long, so it stays until it is dismissed or replaced. */
export function tell(text, tone = 'good') {
  clearTimeout(news.timer)
  Object.assign(news, { text, tone, timer: tone === 'warn' ? null : setTimeout(dismiss, 8_000) })
  page.draw()
}

export const newsLine = () =>
  h.div(
    { class: 'news', role: 'status' },
    news.text &&
      h.p({ class: news.tone }, state(news.tone, news.text), news.tone === 'warn' && button('Dismiss', dismiss))
  )

/** Runs an action and shows its error, or the message `done`. */
export async function attempt(action, done) {
  try {
    const result = await action()
    if (done) tell(typeof done === 'function' ? done(result) : done)
    return result ?? true
  } catch (error) {
    tell(error.message, 'bad')
    return null
  }
}

/**
 * @typedef {object} Question
 * @property {string} title
 * @property {unknown} [text]
 * @property {object[]} [fields] See `field`. One with `isJSON` is checked as the user types.
 * @property {unknown} [notes] Elements below the fields.
 * @property {string} action The label of the main button.
 * @property {string} [tone]
 * @property {string} [dismissal] The label of the button that changes nothing.
 * @property {string} [alternative] The label of a third button, which resolves to `{ isAlternative: true }`.
 * @property {(values: Record<string, string>) => unknown} [submit] If it throws, the dialog shows the error and keeps
 *   what was typed.
 */

/**
 * Opens a dialog. Resolves to the values of its fields, or to null if the user dismisses it.
 * @param {Question} question
 */
export function ask(question) {
  return new Promise((resolve) => {
    const dialog = document.createElement('dialog')
    document.body.append(dialog)
    const former = document.activeElement
    const keeper = focusKeeper(former)
    const finish = (values) => {
      dialog.close()
      dialog.remove()
      if (former?.isConnected) former.focus()
      else keeper?.focus({ preventScroll: true })
      resolve(values)
    }
    dialog.setAttribute('aria-labelledby', 'question')
    dialog.oncancel = (event) => {
      event.preventDefault()
      finish(null)
    }
    runForm(dialog, question, finish)
    dialog.showModal()
  })
}

/** @type {(dialog: HTMLDialogElement, question: Question, finish: (values: ?object) => void) => void} */
function runForm(dialog, question, finish) {
  const { title, text, fields = [], notes, submit } = question
  let faults = new Map()
  let isSubmitting = false
  const check = (form) => {
    const values = Object.fromEntries(new FormData(form))
    faults = new Map(fields.filter(({ isJSON }) => isJSON).map(({ name }) => [name, faultOf(values[name])]))
    draw()
    return [...faults.values()].some(Boolean) ? null : values
  }
  const onsubmit = async (event) => {
    event.preventDefault()
    const values = !isSubmitting && check(event.target)
    if (!values) return
    isSubmitting = true
    try {
      await submit?.(values)
      finish(values)
    } catch (error) {
      dialog.open ? draw(error) : tell(error.message, 'bad')
    } finally {
      isSubmitting = false
    }
  }
  const draw = (error) =>
    render(
      dialog,
      h.form(
        { method: 'dialog', onsubmit, oninput: ({ currentTarget }) => check(currentTarget) },
        h.h2({ id: 'question' }, title),
        text && h.p(text),
        fields.map(({ isJSON, ...one }) => (isJSON ? jsonField(one, faults.get(one.name)) : field(one))),
        notes,
        error && problem({ message: error.faults ? `Not saved: ${error.faults}.` : error.message }),
        dialogButtons(question, [...faults.values()].some(Boolean), finish)
      )
    )
  draw()
}

/** @type {(question: Question, hasFault: boolean, finish: (values: ?object) => void) => unknown} */
function dialogButtons({ action, tone = '', dismissal, alternative }, hasFault, finish) {
  // The double click that opens a dialog must not also confirm it.
  const onclick = (click) => {
    if (isRepeated(click)) click.preventDefault()
  }
  return h.div(
    { class: 'actions', key: 'actions' },
    alternative && button(alternative, () => finish({ isAlternative: true }), { class: 'quiet' }),
    // Beside "Cancel 20 jobs", nobody could tell what "Cancel" does.
    button(dismissal ?? (action.startsWith('Cancel') ? 'Go back' : 'Cancel'), () => finish(null)),
    h.button({ class: `main ${tone}`, onclick, 'aria-disabled': hasFault && 'true' }, action)
  )
}

/** @type {(options: { name: string }, fault: ?string) => unknown} */
const jsonField = (options, fault) =>
  h.div(
    { class: 'json', key: `json-${options.name}` },
    field({ ...options, class: 'payload', autocapitalize: 'off', 'aria-invalid': Boolean(fault) && 'true' }),
    h.small({ role: 'status' }, fault ? state('bad', fault) : state('good', 'Valid JSON'))
  )

/** A labelled form field. With `rows` it takes several lines. */
export const field = ({
  name,
  label,
  hint,
  options,
  value = options ? [options[0]].flat()[0] : '',
  type = 'text',
  required,
  ...more
}) =>
  h.label(
    { class: 'field-line', key: `field-${name}` },
    h.span(label),
    options
      ? h.select(
          { name, value, ...more },
          options.map((option) => {
            const [word, text] = Array.isArray(option) ? option : [option, option]
            return h.option({ key: word, value: word }, text)
          })
        )
      : more.rows
        ? h.textarea({ name, value, required, autocomplete: 'off', spellcheck: 'false', ...more })
        : h.input({ name, type, value, required, autocomplete: 'off', spellcheck: 'false', ...more }),
    hint && h.small(hint)
  )

// Circuit breakers, their history, and manual control.

import { h } from '../dom.js'
import { get, post, request, segment } from '../api.js'
import { count, full, moments, percent, plural, seconds, span } from '../format.js'
import { live, line, Past, Resource } from '../live.js'
import { strip } from '../plot.js'
import { ask, attempt, button, empty, meter, problem, ranges, rangeSelector, section, stateIn } from '../parts.js'
import { toneOf } from '../trouble.js'
import { breakerStates } from './overview.js'

let list = null
const past = new Past()

export const breakers = {
  title: 'Breakers',
  trouble: () => [
    live.now.breakers.filter((breaker) => ['open', 'forced_open', 'half_open'].includes(breaker.state)).length,
    toneOf('circuitBreakers')
  ],
  open() {
    list = new Resource((signal) => get('/v1/breakers?limit=1000', signal), 1_500)
    return () => {
      list.stop()
      past.choose('1h')
    }
  },
  draw() {
    const rows = list.data?.items ?? []
    const rank = (breaker) =>
      ['open', 'forced_open', 'half_open', 'observe', 'disabled', 'closed'].indexOf(breaker.state)
    const sorted = [...rows].sort((a, b) => rank(a) - rank(b) || a.name.localeCompare(b.name))
    return [
      h.h1({ class: 'unseen' }, 'Breakers'),
      section(
        'Circuit breakers',
        {
          note: rows.length > 0 && plural(rows.length, 'service'),
          actions: rangeSelector(past.range, (range) => past.choose(range))
        },
        problem(list.problem ?? past.problem),
        rows.length === 0
          ? !list.problem && empty(list.data ? 'Breakers appear here when they are first used.' : 'Loading…')
          : h.ul({ class: 'breakers' }, sorted.map(item))
      )
    ]
  }
}

function item(breaker) {
  const { calls, failures, slowCalls } = breaker.window
  return h.li(
    { key: breaker.name },
    h.h3(breaker.name),
    h.p({ class: 'now' }, stateIn(breakerStates, breaker.state), h.small(explain(breaker))),
    h.div({ class: 'past' }, history(breaker)),
    h.p(
      { class: 'rate' },
      calls > 0
        ? [
            meter(failures / calls, `${percent(failures / calls)} failed`, breaker.settings.failureRate),
            h.small([
              `${count(failures)} of ${plural(calls, 'call')} in ${breaker.settings.window}`,
              slowCalls > 0 && `, ${count(slowCalls)} slow`
            ])
          ]
        : h.small(`No calls in ${breaker.settings.window}`)
    ),
    h.div(
      { class: 'actions' },
      actions(breaker),
      button('Settings…', () => changeSettings(breaker), { 'aria-label': `Settings of ${breaker.name}` })
    )
  )
}

function history({ name }) {
  const times = past.data?.times ?? []
  const title = `${name}, ${ranges[past.range].toLowerCase()}`
  return (
    times.length > 1 && [
      strip({ title, times, values: line(`breaker:${name}`, past.data) }),
      h.div({ class: 'times', 'aria-hidden': 'true' }, h.span(moments(times)(times[0])), h.span('now'))
    ]
  )
}

function explain({ state: now, nextProbe, reason, override }) {
  if (override) {
    const until = override.until ? `until ${full(override.until)}` : ''
    return [`by ${override.by}`, until, override.reason && `“${override.reason}”`].filter(Boolean).join(', ')
  }
  if (now === 'open')
    return [reason, nextProbe && `tries again in ${span(seconds(nextProbe))}`].filter(Boolean).join('; ')
  return now === 'half_open' ? 'awaits a trial call; press Reset if the service is back, or no longer used' : ''
}

const numbers = { min: 0, type: 'number', required: true }

async function changeSettings({ name, settings }) {
  const answer = await ask({
    title: `Settings of ${name}`,
    action: 'Save',
    text: 'The breaker opens when too many calls fail or are slow.',
    fields: [
      {
        name: 'failureRate',
        label: 'Failure rate that opens it, in %',
        value: Math.round(settings.failureRate * 1000) / 10,
        ...numbers,
        max: 100,
        step: 'any'
      },
      { name: 'minimumCalls', label: 'Minimum number of calls', value: settings.minimumCalls, ...numbers, min: 1 },
      { name: 'window', label: 'Within', value: settings.window, required: true, hint: 'Such as 30s; 1s to 2m.' },
      {
        name: 'failuresInARow',
        label: 'Failures in a row that open it',
        value: settings.failuresInARow,
        ...numbers,
        min: 0,
        hint: 'For a service with few calls. 0: never.'
      },
      { name: 'slowCallDuration', label: 'A call is slow after', value: settings.slowCallDuration, required: true },
      {
        name: 'openFor',
        label: 'Stays open for',
        value: settings.openFor,
        required: true,
        hint: `Doubles each time the service fails again, up to ${settings.openForMax}.`
      }
    ]
  })
  if (!answer) return
  const changed = {
    ...settings,
    ...answer,
    failureRate: answer.failureRate / 100,
    minimumCalls: Number(answer.minimumCalls),
    failuresInARow: Number(answer.failuresInARow)
  }
  await attempt(() => request('PUT', `/v1/breakers/${segment(name)}`, changed), `The settings of ${name} are saved.`)
  list.refresh()
}

const changes = {
  open: {
    label: 'Force open',
    title: 'Refuse all calls?',
    text: 'Applications use their fallback instead.',
    done: 'refuses all calls',
    tone: 'danger',
    hasEnd: true
  },
  reset: {
    label: 'Reset',
    title: 'Close this breaker?',
    text: 'Calls go through again, and counting starts over.',
    done: 'is closed'
  },
  disable: {
    label: 'Disable',
    title: 'Let every call through?',
    text: 'The breaker stays closed, whatever happens.',
    done: 'lets every call through',
    tone: 'danger',
    hasEnd: true
  }
}

function actions({ name, state: now }) {
  const offered =
    now === 'closed' ? ['open', 'disable'] : now === 'open' || now === 'half_open' ? ['reset', 'open'] : ['reset']
  return offered.map((word) =>
    button(changes[word].label, () => change(name, word), {
      key: word,
      'aria-label': `${changes[word].label}: ${name}`
    })
  )
}

async function change(name, word) {
  const { label, title, text, done, tone, hasEnd } = changes[word]
  const answer = await ask({
    title: `${name}: ${title.toLowerCase()}`,
    text,
    action: label,
    tone,
    fields: [
      { name: 'reason', label: 'Reason', hint: 'Shown in the audit log.', maxlength: 300 },
      hasEnd && {
        name: 'for',
        label: 'For',
        options: [
          ['10m', '10 minutes'],
          ['30m', '30 minutes'],
          ['2h', '2 hours'],
          ['1d', 'a day'],
          ['', 'until it is reset']
        ]
      }
    ].filter(Boolean)
  })
  if (!answer) return
  const body = Object.fromEntries(Object.entries(answer).filter(([, value]) => value))
  await attempt(() => post(`/v1/breakers/${segment(name)}/${word}`, body), `${name} ${done}.`)
  list.refresh()
}

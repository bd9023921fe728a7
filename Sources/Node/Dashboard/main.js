// The frame around the views: navigation, connection state and signing in.
//
// A view is `{ title, open, moved, draw, trouble }`. `open(parameters)` starts loading data and returns a function that
// stops it. `moved(parameters)` is called when the address changes within the view. `draw(parameters)` describes the
// elements. `trouble()` returns how many things need attention, and how urgently.
// A view with a `parent` has no entry in the navigation, and marks that of its parent.

import { h, render } from './dom.js'
import { session, signIn } from './api.js'
import { live, page, watch } from './live.js'
import { onCursor } from './plot.js'
import { ago } from './format.js'
import { badge, newsLine, shape } from './parts.js'
import { readRefusal } from './trouble.js'
import { overview } from './views/overview.js'
import { application } from './views/application.js'
import { jobs } from './views/jobs.js'
import { queue } from './views/queue.js'
import { cache } from './views/cache.js'
import { breakers } from './views/breakers.js'
import { alerts } from './views/alerts.js'
import { cluster } from './views/cluster.js'

const views = { overview, application, jobs, queue, cache, breakers, alerts, cluster }

const icons = {
  overview: 'M2 12h4l2.5-7 4 13 2.5-8 1.5 2H22',
  application: 'M3 5h18v14H3zM3 9h18M8 16v-2M12 16v-4M16 16v-3',
  jobs: 'M4 5h16M4 10h16M4 15h10M4 20h6M17 15l5 3-5 3z',
  cache: 'M4 6c0-4 16-4 16 0s-16 4-16 0zM4 6v12c0 4 16 4 16 0V6M4 12c0 4 16 4 16 0',
  breakers: 'M2 16h5l9-9M17 16h5M7 16a1.5 1.5 0 1 0 0 .1M18 16a1.5 1.5 0 1 0 0 .1',
  alerts: 'M6 17V11a6 6 0 0 1 12 0v6l2 2H4zM10 22h4',
  cluster: 'M12 7 6 17h12zM12 4a2 2 0 1 0 .1 0M5 16a2 2 0 1 0 .1 0M19 16a2 2 0 1 0 .1 0'
}

// MARK: Navigation

/** `#/jobs/ID?state=dead` as `{ name, item, …parameters }`. */
function place() {
  const [path, text = ''] = location.hash.replace(/^#\/?/, '').split('?')
  const [name, ...rest] = path.split('/')
  const item = rest.length > 0 ? decodeURIComponent(rest.join('/')) : null
  return { ...Object.fromEntries(new URLSearchParams(text)), name: name in views ? name : 'overview', item }
}

let here = place()
let close = null
let isAsked = false
let wrong = ''

function go() {
  const former = here
  here = place()
  if (former.name !== here.name || close == null) {
    close?.()
    close = views[here.name].open?.(here) ?? (() => {})
    scrollTo(0, 0)
  } else {
    views[here.name].moved?.(here)
  }
  draw()
  if (former.name !== here.name) document.querySelector('main')?.focus({ preventScroll: true })
}

// MARK: Connection

let listening = null

function listen() {
  listening?.abort()
  listening = new AbortController()
  watch(listening.signal)
}

/** Disconnects while the page is hidden. */
function pause() {
  if (document.hidden) {
    listening?.abort()
    listening = null
  } else if (!listening && !isAsked) {
    live.link = 'connecting'
    listen()
  }
}

// MARK: Signing in

signIn.needed = () => {
  if (isAsked) return
  isAsked = true
  wrong = session.token ? 'This token is not valid.' : ''
  listening?.abort()
  listening = null
  close?.()
  close = null
  draw()
}

function enter(event) {
  event.preventDefault()
  session.token = new FormData(event.target).get('token').trim()
  isAsked = false
  live.link = 'connecting'
  listen()
  go()
}

function leave() {
  session.token = null
  live.now = null
  signIn.needed()
}

const signInForm = () =>
  h.main(
    { class: 'sign-in', key: 'sign-in' },
    h.form(
      { onsubmit: enter },
      h.svg({ class: 'logo', viewBox: '0 0 24 24', 'aria-hidden': 'true' }, h.path({ d: icons.cluster })),
      h.h1('Tribe'),
      h.label(
        h.span('Token'),
        h.input({
          type: 'password',
          name: 'token',
          required: true,
          autocomplete: 'current-password',
          onceThere: (input) => requestAnimationFrame(() => input.focus())
        })
      ),
      wrong && h.p({ class: 'problem', role: 'alert' }, shape('bad'), wrong),
      h.button({ class: 'main' }, 'Sign in'),
      h.small('The role read shows all but Alerts, which needs admin. The token is kept until you close this tab.')
    )
  )

// MARK: Drawing

function navigation() {
  const current = views[here.name].parent ?? here.name
  return h.nav(
    { 'aria-label': 'Views', key: 'nav' },
    h.a(
      { class: 'brand', href: '#/' },
      h.svg({ class: 'logo', viewBox: '0 0 24 24', 'aria-hidden': 'true' }, h.path({ d: icons.cluster })),
      h.span(h.b('Tribe'), h.small(live.now?.cluster ?? ''))
    ),
    h.ul(
      Object.entries(views).map(([name, view]) => {
        if (view.parent) return null
        const [number, tone] = (live.now && view.trouble?.()) || [0, '']
        return h.li(
          { key: name },
          h.a(
            { href: `#/${name}`, 'aria-current': current === name ? 'page' : null },
            h.svg({ viewBox: '0 0 24 24', 'aria-hidden': 'true' }, h.path({ d: icons[name] })),
            h.span(view.title),
            badge(number, tone),
            number > 0 && h.span({ class: 'unseen' }, 'need attention')
          )
        )
      })
    ),
    h.div(
      { class: 'link' },
      link(),
      session.token && h.button({ type: 'button', class: 'quiet', onclick: leave }, 'Sign out')
    )
  )
}

function link() {
  const { now } = live
  if (readRefusal()) return h.p(shape('idle'), h.span('Needs the role read'))
  if (live.link === 'lost')
    return h.p(shape('bad'), h.span('No response', now && h.small(`for ${ago(now.time).replace(' ago', '')}`)))
  if (!now) return h.p(shape('idle'), h.span('Connecting'))
  return h.p(shape(overview.trouble()[1]), h.span(`${now.health.score} of 100`, h.small(`from ${now.node}`)))
}

const lost = () =>
  live.link === 'lost' &&
  live.now &&
  h.p(
    { class: 'lost', role: 'alert', key: 'lost' },
    shape('bad'),
    h.span(
      h.b(`${live.now.node} does not answer. `),
      'This is the state from ',
      ago(live.now.time),
      '. You can open the dashboard on another node.'
    )
  )

function describe() {
  if (isAsked) return signInForm()
  const view = views[here.name]
  return [
    navigation(),
    h.main({ key: here.name, tabindex: -1, class: here.name, 'aria-label': view.title }, lost(), view.draw(here)),
    newsLine()
  ]
}

let isDrawing = false

function draw() {
  if (isDrawing) return
  isDrawing = true
  requestAnimationFrame(() => {
    isDrawing = false
    const { now } = live
    const [issues] = now ? overview.trouble() : [0]
    document.title = `${issues > 0 ? `(${issues}) ` : ''}${views[here.name].title} · ${now?.cluster ?? 'Tribe'}`
    render(document.getElementById('page'), describe())
  })
}

page.draw = draw
onCursor(draw)
addEventListener('hashchange', go)
document.addEventListener('visibilitychange', pause)
pause()
go()

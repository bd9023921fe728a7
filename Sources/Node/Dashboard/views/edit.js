// Editing a job in place: its payload, or the result of one step.

import { h } from '../dom.js'
import { get, post } from '../api.js'
import { listOf } from '../format.js'
import { ask, shape } from '../parts.js'
import { compact, indent, objectSource, sourceAt } from '../source.js'
import { isNotification, isSpawn, keyWarning } from './steps.js'

/**
 * @typedef {object} Job As `loadJob` returns it.
 * @property {string} id
 * @property {string} type
 * @property {string} state
 * @property {string[]} tags
 * @property {unknown} payload
 * @property {number} [edits]
 * @property {{ name: string, state: string }[]} steps In the node's order.
 * @property {Error} [stepsProblem]
 * @property {string} source The JSON of the job, as the node sent it.
 * @property {string} stepsSource Likewise for its steps.
 */

const editorRowsMin = 3
const editorRowsMax = 12

/** @param {Job} job */
const canEdit = ({ type, state }) => type !== 'qstash' && state !== 'leased'

/** @param {Job} job */
export const canEditPayload = (job) => canEdit(job) && job.payload !== 'REDACTED'

/** @type {(job: Job, name: string) => number} */
const indexOfResult = ({ steps }, name) => steps.findIndex((step) => step.name === name && step.state === 'done')

/** @type {(job: Job, row: { name: ?string, isWait: boolean }) => boolean} */
export function canEditStep(job, { name, isWait }) {
  const index = isWait ? -1 : indexOfResult(job, name)
  return canEdit(job) && index >= 0 && !isSpawn(job, index)
}

/**
 * @param {Job} job
 * @returns {Promise<?string>} What has changed, as a sentence. Null if nothing has.
 */
export async function editPayload(job) {
  const whole = sourceAt(job.source, 'payload')
  const parent = isFollowUp(job, whole) && sourceAt(whole, 'parent')
  const submit = ({ value }) => {
    const payload = compact(value)
    return sendEdit(job, { payload: parent ? objectSource({ payload, parent }) : payload })
  }
  const answer = await ask({
    title: `Edit the payload of ${job.type}`,
    text: parent ? `${editText} This is a follow-up, so what it knows of its parent stays too.` : editText,
    fields: [editor('Payload, as JSON', parent ? sourceAt(whole, 'payload') : whole)],
    notes: consequences(job, job.steps),
    action: 'Save',
    submit
  })
  return answer && 'The payload is saved.'
}

/**
 * @param {Job} job
 * @param {string} step
 * @returns {Promise<?string>} What has changed, as a sentence. Null if nothing has.
 */
export async function editStep(job, step) {
  const index = indexOfResult(job, step)
  const notes = consequences(job, job.steps.slice(index + 1))
  const answer = await ask({
    title: `Edit the result of ${step}`,
    text: editText,
    fields: [editor('Result, as JSON', sourceAt(job.stepsSource, 'steps', index, 'result') ?? 'null')],
    notes,
    action: 'Save',
    alternative: 'Forget this step…',
    submit: ({ value }) => sendEdit(job, { result: compact(value) }, { step })
  })
  if (!answer?.isAlternative) return answer && `The result of ${step} is saved.`

  const text = `Only this step loses its result. It runs again the next time that the job runs. ${keyWarning}`
  const submit = () => sendEdit(job, {}, { step })
  const isForgotten = await ask({ title: `Forget ${step}?`, text, notes, action: 'Forget', tone: 'danger', submit })
  return isForgotten && `The step ${step} is forgotten.`
}

const editText = 'Saving starts nothing. The job keeps its place, its waits and its children.'

/**
 * Children have the same tag, so a node tells a follow-up by these bytes.
 * @type {(job: Job, payload: string) => boolean}
 */
const isFollowUp = ({ tags }, payload) =>
  payload.startsWith('{"payload":') &&
  tags.some((tag) => tag.startsWith('parent:') && payload.includes(`,"parent":{"id":"${tag.slice(7)}","state":"`))

/** @type {(label: string, source: string) => object} */
function editor(label, source) {
  const value = indent(source)
  const rows = Math.min(editorRowsMax, Math.max(editorRowsMin, value.split('\n').length + 1))
  return { name: 'value', label, value, rows, isJSON: true }
}

/**
 * Says what an edit leaves as it is, and what it may repeat.
 * @param {Job} job
 * @param {object[]} later The steps that were saved after the old value.
 */
function consequences(job, later) {
  // A notification that no wait has taken yet has used nothing.
  const names = later.filter((step) => !isNotification(step) || step.runAt).map(({ name }) => name)
  const subject = names.length === 1 ? laterStep : laterSteps
  return [
    job.stepsProblem && h.p('The steps of this job cannot be read. Some may have used the old value.'),
    names.length > 0 && h.p({ class: 'later' }, `${subject}: `, h.b(listOf(names)), '.'),
    (job.steps.length > 0 || job.stepsProblem) && h.p({ class: 'notice warn' }, shape('warn'), h.span(namesWarning))
  ]
}

const laterStep = 'A later step may have used the old value, and stays as it is'
const laterSteps = 'Later steps may have used the old value, and stay as they are'
const namesWarning = 'If the handler names a step after this value, that step gets a new name and runs again.'

/**
 * With `if`, the node refuses to overwrite an edit or a payload that the user has not seen.
 * @param {Job} job
 * @param {Record<string, string>} sources Fields that are JSON already.
 * @param {object} [values]
 */
async function sendEdit({ id, edits = 0 }, sources, values) {
  try {
    await post(`/v1/jobs/${id}/edit`, objectSource(sources, { ...values, if: edits }))
  } catch (error) {
    const current = error.status === 409 && (await get(`/v1/jobs/${id}`).catch(() => null))
    if (!current || (current.edits ?? 0) === edits) throw error
    throw new Error(
      'This job has been edited since you opened the dialog, or has got a newer payload. ' +
        'Close the dialog to see the current value.'
    )
  }
}

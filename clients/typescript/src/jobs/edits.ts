import { TribeError } from '../api.js'
import type { EditedJob, JobEdit } from '../api/jobs.js'
import { checkOptions, clock, optionError } from '../common/time.js'
import { decode, encode, refuse, segment } from '../common/values.js'
import { notImitated } from '../imitation/imitation.js'
import type { Connection } from '../transport/connection.js'
import { isJobName, payloadOf, restartTime, stepResultOf, typedTag, type JobRequests, type StoredStep } from './jobs.js'

// ---- Editing a job ----
//
// Every edit is sent with the job's count of edits as its condition, so a repeat after a lost response changes nothing.

/** The part of a job that an edit changes, as a node has it. A step without a `result` is one that is not saved. */
interface EditedPart {
  payload?: unknown
  step?: string
  result?: unknown
}

interface EditedState {
  edits: number
  tags: string[]
  part: EditedPart
}

function checkEdit(id: string, edit: EditedPart): void {
  if (!isJobName(id)) throw optionError("editJob needs a job's id")
  checkOptions('editJob', edit ?? {}, 'payload step result if')
  const isValid = edit?.step === undefined ? edit?.payload !== undefined && !('result' in edit) : !('payload' in edit)
  if (!isValid) throw optionError('editJob takes { payload }, { step, result } or { step }')
  // A variable that happens to be undefined must not make a step run again.
  if ('result' in edit && edit.result === undefined) {
    throw optionError('The result of editJob is undefined; pass null, or leave it out to forget the step')
  }
}

/** An edit cannot add the tag by which a worker knows that a payload has marks. */
function editedPayloadOf(payload: unknown, tags: string[], warn: Connection['warn']): unknown {
  const { text = 'null', hasTypes } = encode(payload, false, warn, refuse)
  if (tags.includes(typedTag)) return JSON.parse(text)
  if (hasTypes) throw optionError('This job has a payload of plain JSON, so it cannot get a bigint, Map or Set')
  return decode(text)
}

function shownPart(part: EditedPart, tags: string[]): EditedJob['old'] {
  if (part.step === undefined) return { payload: payloadOf({ payload: part.payload, tags }) }
  return { ...part, step: part.step, ...'result' in part && { result: decode(JSON.stringify(part.result)) } }
}

export function editsOver({ warn, standIn }: Connection, { insist }: JobRequests) {
  const askJob = (id: string, rest: string, content?: object): Promise<any> =>
    insist(`/v1/jobs/${segment(id)}${rest}`, content, clock() + restartTime)

  async function readState(id: string, step: string | undefined): Promise<EditedState> {
    const { edits = 0, tags = [], payload } = await askJob(id, '')
    if (step === undefined) return { edits, tags, part: { payload } }
    const { steps }: { steps: StoredStep[] } = await askJob(id, '/steps')
    const saved = steps.find(({ name, state }) => name === step && state === 'done')
    return { edits, tags, part: { step, ...saved && { result: saved.result ?? null } } }
  }

  /** Whether a refusal comes from this call's own first try, whose response was lost. */
  async function wasApplied(error: unknown, id: string, before: EditedState, part: EditedPart): Promise<boolean> {
    if (!(error instanceof TribeError && [404, 409].includes(error.status))) return false
    const now = await readState(id, part.step)
    // The edit of a follow-up may name only the inner payload.
    const forms = [now.part, { payload: Object(now.part.payload).payload }].map(form => JSON.stringify(form))
    return now.edits === before.edits + 1 && forms.includes(JSON.stringify(part))
  }

  return async function editJob(id: string, edit: JobEdit): Promise<EditedJob> {
    const { payload, step, result }: EditedPart = edit ?? {}
    checkEdit(id, edit)
    if (standIn()) throw notImitated('editJob')
    const before = await readState(id, step)
    const part = step === undefined ? { payload: editedPayloadOf(payload, before.tags, warn) }
      : { step, ...result !== undefined && { result: stepResultOf(result, warn, refuse) ?? null } }

    const seen = edit.if ?? before.edits
    const { edits, old } = await askJob(id, '/edit', { ...part, if: seen }).catch(async error => {
      if (seen !== before.edits || !await wasApplied(error, id, before, part)) throw error
      return { edits: seen + 1, old: before.part }
    })
    return { edits, old: shownPart(old, before.tags) }
  }
}

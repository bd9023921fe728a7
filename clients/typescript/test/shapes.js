// Rebuilds the failures of real packages that shapes.json has recorded.
import { readFileSync } from 'node:fs'

function revive(recorded) {
  if (typeof recorded !== 'object' || recorded === null || Array.isArray(recorded)) return recorded
  const { $class, ...members } = Object.fromEntries(Object.entries(recorded).map(([name, each]) => [name, revive(each)]))
  if (!$class) return members
  const Class = Object.defineProperty(class extends Error {}, 'name', { value: $class })
  return Object.assign(new Class('refused'), { name: $class }, members)
}

/** Adds the members that the recording leaves out: the message, and Supabase's `count` and `statusText`. */
const completed = answer => ({
  ...answer, error: { message: 'refused', ...answer.error }, ...'status' in answer && { count: null, statusText: '' },
})

const { failures } = JSON.parse(readFileSync(new URL('shapes.json', import.meta.url)))

/** `call` throws or returns `failure`, as the package did. */
export const shapes = failures.map(({ case: name, blame, throws, returns }) => {
  const failure = throws ? revive(throws) : completed(returns)
  return { name, blame, failure, isThrown: !returns, call: async () => returns ? failure : Promise.reject(failure) }
})

export const shapeOf = name => shapes.find(shape => shape.name === name)

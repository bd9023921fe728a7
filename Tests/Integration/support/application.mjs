// An application that a test drives: each line of input is the body of an async function, which is called with the client
// and an object for what later ones need. Each line of output is what it returned, or how it failed.
import { createInterface } from 'node:readline'

const tribe = await import(process.env.TRIBE_CLIENT)
const AsyncFunction = (async () => {}).constructor
const kept = {}

for await (const line of createInterface({ input: process.stdin })) {
  const { number, code, values } = JSON.parse(line)
  const names = Object.keys(values)
  const run = new AsyncFunction('tribe', 'kept', ...names, code)
  run(tribe, kept, ...Object.values(values)).then(
    result => answer({ number, result }),
    error => answer({ number, error: { name: error.name, message: error.message, code: error.code } }))
}

function answer(line) {
  process.stdout.write(`${JSON.stringify(line)}\n`)
}

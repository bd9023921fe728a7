// The client of 0.10.0, from the repository's history.
import { execFileSync } from 'node:child_process'

const source = execFileSync('git', ['show', 'd4cb7a5:clients/typescript/dist/tribe.js'], {
  cwd: new URL('.', import.meta.url),
})

export const released = await import(`data:text/javascript;base64,${source.toString('base64')}`)

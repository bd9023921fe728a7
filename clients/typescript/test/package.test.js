// The pages in the npm package, which has none of the manual's other pages.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'

const archive = fileURLToPath(new URL('../dist/tribe-client.tgz', import.meta.url))
const pages = ['README.md', 'errors.md', 'reference.md']
const readPacked = page => execFileSync('tar', ['-xzOf', archive, `package/${page}`], { encoding: 'utf8' })

test('a packed page links only to packed pages, and names the others', () => {
  const text = pages.map(readPacked).join('\n')
  const targets = [...text.matchAll(/\]\((?!https:)([^)#]+)/g)].map(match => match[1])
  assert.deepEqual([...new Set(targets)].sort(), pages)
  assert.match(text, / \(`docs\/steps\.md`\)/)
})

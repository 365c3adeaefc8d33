#!/usr/bin/env node
/**
 * The `dynamesh` program. Only looks at the version of Node.js; all else is imported after that,
 * because an import that reaches libp2p cannot even be evaluated by an older one.
 */
import process from 'node:process'
import { nodeVersionProblem } from '../platforms/nodejs/nodejs-requirement.ts'
import { restartWithSmallYoungHeap } from './young-heap.ts'

const problem = nodeVersionProblem()
if (problem === undefined) {
  const [, , command, ...words] = process.argv
  const keepsMailboxes = command === 'relay' && !words.includes('--no-mailboxes')
  // These commands run for long, and save memory with a smaller young generation in V8's heap.
  if (command === 'start' || keepsMailboxes) restartWithSmallYoungHeap()
  // The compile cache speeds up later starts. Deno lacks `enableCompileCache`, and a static import
  // of that name would fail there.
  const loader: { readonly enableCompileCache?: () => unknown } = await import('node:module')
  loader.enableCompileCache?.()
  const { main } = await import('./program.ts')
  await main(process.argv.slice(2))
} else {
  process.stderr.write(`dynamesh: ${problem} [ERR_NODE_VERSION]\n`)
  // This is `exitCode.config` of `shell/outcome/exit-code.ts`, which is not imported because this
  // Node.js is too old for the rest of the program.
  process.exitCode = 78
}

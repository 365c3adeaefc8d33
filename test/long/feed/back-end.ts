/**
 * A back end for `run.ts` that keeps a copy of a list in a journal, and its cursor in a file beside
 * it. Arguments: its folder, and the options of its peer as JSON. It pauses between the two writes,
 * so that a kill often falls there.
 */
import { appendFile, readFile, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { createPeer, text, type PeerOptions } from '../../../src/entry/nodejs.ts'

const [folder = '', options = ''] = process.argv.slice(2)
const [journal, cursorFile] = [join(folder, 'journal'), join(folder, 'cursor')]
const peer = await createPeer(JSON.parse(options) as PeerOptions)
const saved = await readFile(cursorFile, 'utf8').catch(() => undefined)
process.on('disconnect', () => process.exit(1))

for await (const { changes, cursor, reset, isCurrent } of peer
  .collection('todos', { of: text() })
  .changes({ cursor: saved })) {
  // Each entry begins its own line, because a kill may have cut the last one short.
  await appendFile(journal, `\n${JSON.stringify({ reset, changes })}`)
  process.send?.({ changes: changes.length, reset, isCurrent })
  await setTimeout(50)
  await writeFile(`${cursorFile}.new`, cursor)
  await rename(`${cursorFile}.new`, cursorFile)
}

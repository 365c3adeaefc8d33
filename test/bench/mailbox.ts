/**
 * `npm run bench -- mailbox [page] [bytes] [--items 10000] [--rounds 3]`: what the option `mailbox`
 * costs a page in Chromium, and what a real relay stores for it.
 */
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { startRelay } from '../../src/entry/relay.ts'
import { folderUntilExit } from '../setup/folders.ts'
import { printPageCosts } from './mailbox/page-costs.ts'
import { printStoredBytes } from './mailbox/stored-bytes.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { items: { type: 'string', default: '10000' }, rounds: { type: 'string', default: '3' } }
})
const isChosen = (part: string): boolean => positionals.length === 0 || positionals.includes(part)
const folder = folderUntilExit('mailbox')
const relay = await startRelay({ port: 0, host: '127.0.0.1', mailboxes: join(folder, 'relay') })
try {
  if (isChosen('bytes')) await printStoredBytes(relay)
  if (isChosen('page'))
    await printPageCosts(relay, folder, Number(values.items), Number(values.rounds))
} finally {
  await relay.stop()
}

/**
 * `npm run bench -- mailbox-relay [--segments 8]`: the memory of one relay with 10,000 mailboxes in a
 * folder and 1,000 connected peers. While it forwards all the peers' traffic, each mailbox is listed,
 * and each tenth is read and appended to. It needs Linux, and `npm run build`.
 */
import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { parseArgs } from 'node:util'
import { httpMailbox } from '../../src/adapters/mailbox/http-mailbox.ts'
import { systemClock } from '../../src/adapters/system/system-clock.ts'
import { labelOf, pathOf, withTrailer } from '../../src/relay/mailboxes/objects.ts'
import { forEachConcurrently } from '../../src/store/support/semaphore.ts'
import { payerOf } from '../../src/relay/limits/payers.ts'
import { folderUntilExit } from '../setup/folders.ts'
import { relayProcess } from '../setup/relay/mailbox-relay-process.ts'
import { MailboxWriter } from '../setup/relay/mailbox-writer.ts'
import { crowd } from '../setup/relay/relay-crowd.ts'

const mailboxes = 10_000
const residentMegabytesMax = 300
const { values } = parseArgs({ options: { segments: { type: 'string', default: '8' } } })
const folder = folderUntilExit('mail')
let writes = 0

/** Writes the files as a relay does, but without the flushes, which would take many minutes. */
function filledMailbox(): MailboxWriter {
  const writer = new MailboxWriter()
  const labels: string[] = []
  while (labels.length < Number(values.segments)) {
    const segment = writer.segment({ bytes: 2000 })
    writer.names = writer.proposed
    const stamp = (++writes).toString(16).padStart(20, '0')
    const label = labelOf(stamp, payerOf(writer.id), writer.names.at(-1) ?? '')
    const path = join(folder, pathOf(writer.id, label))
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, withTrailer(segment, labels))
    labels.push(label)
  }
  return writer
}

const writers = Array.from({ length: mailboxes }, filledMailbox)
// All peers come from one address here.
const limits = ['--address-connections-max', '1000', '--address-topics-max', '200']
const startMs = performance.now()
const { program, url } = await relayProcess(['--mailboxes', folder, ...limits])

function peakMegabytes(): number {
  const status = readFileSync(`/proc/${program.child.pid}/status`, 'utf8')
  return Math.round((Number(/VmHWM:\s*(\d+)/.exec(status)?.[1]) * 1024) / 1e6)
}

async function visit([index, writer]: readonly [number, MailboxWriter]): Promise<void> {
  const mailbox = httpMailbox(url, writer.id, systemClock())
  assert.deepEqual(await mailbox.list(''), writer.names)
  if (index % 10 !== 0) return
  const bytes = index % 100 === 0 ? 256 * 1024 : 2000
  assert.equal((await writer.append(mailbox, { bytes, replaces: [1, 2] })).status, 'stored')
  await writer.verify(mailbox)
}

try {
  const seconds = ((performance.now() - startMs) / 1000).toFixed(1)
  console.log(
    `${mailboxes} mailboxes, ${writes} segments: started in ${seconds} s with ${peakMegabytes()} MB`
  )
  await crowd(url, () => forEachConcurrently(writers.entries(), 32, visit))
  console.log(`peak resident memory: ${peakMegabytes()} MB, of ${residentMegabytesMax} MB allowed`)
  assert(peakMegabytes() <= residentMegabytesMax)
} finally {
  await program.stop()
}

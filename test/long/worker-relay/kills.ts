/** Groups append and compact without a pause, while workerd is killed. */
import assert from 'node:assert/strict'
import { randomInt } from 'node:crypto'
import { httpMailbox } from '../../../src/adapters/mailbox/http-mailbox.ts'
import { systemClock } from '../../../src/adapters/system/system-clock.ts'
import { storedBytesOf, usageOfNames } from '../../../src/relay/mailboxes/quotas.ts'
import { folderUntilExit } from '../../setup/folders.ts'
import { MailboxWriter } from '../../setup/relay/mailbox-writer.ts'
import { samplesOf } from '../../setup/scrape.ts'
import { workerdRelay } from '../../setup/workerd/workerd-relay.ts'
import { keepAppending } from '../mailbox-relay/kills.ts'

const [rounds, groups] = [20, 8]

export async function kills(): Promise<void> {
  const folder = folderUntilExit('kills')
  const writers = Array.from({ length: groups }, () => new MailboxWriter())
  let relay = await workerdRelay(folder)
  let [acknowledged, storedInDoubt] = [0, 0]
  for (let round = 0; round < rounds; round++) {
    const { url } = relay
    const goal = acknowledged + randomInt(5, 40)
    const reached = Promise.withResolvers<void>()
    const onStored = (): void => (++acknowledged === goal ? reached.resolve() : undefined)
    const ended = Promise.all(
      writers.map(writer =>
        assert.rejects(keepAppending(writer, url, onStored), /cannot be reached/)
      )
    )
    await Promise.race([reached.promise, ended])
    await relay.kill()
    await ended
    relay = await workerdRelay(folder)
    for (const writer of writers) {
      await writer.verify(httpMailbox(relay.url, writer.id, systemClock()))
      if (writer.names === writer.proposed) storedInDoubt++
    }
    const samples = samplesOf(await (await fetch(`${relay.url}/metrics`)).text())
    const storedBytes = storedBytesOf(
      usageOfNames(
        '',
        writers.flatMap(({ names }) => names)
      )
    )
    assert(Number(samples['relay_mailbox_stored_bytes']) >= storedBytes, 'the ledger covers all')
  }
  await relay.kill()
  console.log(
    `${rounds} kills lost none of ${acknowledged} acknowledged appends; ${storedInDoubt} more were stored without an answer`
  )
}

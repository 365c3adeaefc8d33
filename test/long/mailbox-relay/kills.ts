/**
 * Groups append and compact without a pause, while their relay is killed, or a second one starts on
 * its storage. The next process must have every segment that was acknowledged.
 */
import assert from 'node:assert/strict'
import { randomInt } from 'node:crypto'
import { httpMailbox } from '../../../src/adapters/mailbox/http-mailbox.ts'
import { systemClock } from '../../../src/adapters/system/system-clock.ts'
import { segmentNumberOf } from '../../../src/relay-formats/listing.ts'
import { relayProcess } from '../../setup/relay/mailbox-relay-process.ts'
import { MailboxWriter } from '../../setup/relay/mailbox-writer.ts'

const [kills, overlaps, groups] = [20, 5, 8]

export async function killDuringAppends(
  storage: string,
  env: Readonly<Record<string, string>>
): Promise<void> {
  const writers = Array.from({ length: groups }, () => new MailboxWriter())
  let relay = await relayProcess(['--mailboxes', storage], env)
  let [acknowledged, storedInDoubt] = [0, 0]
  for (let round = 0; round < kills + overlaps; round++) {
    const { url, program } = relay
    const isKilled = round < kills
    const goal = acknowledged + randomInt(5, 40)
    const reached = Promise.withResolvers<void>()
    const onStored = (): void => (++acknowledged === goal ? reached.resolve() : undefined)
    const message = isKilled ? /cannot be reached/ : /taken over/
    const ended = Promise.all(
      writers.map(writer => assert.rejects(keepAppending(writer, url, onStored), { message }))
    )
    await Promise.race([reached.promise, ended])
    if (isKilled) await program.stop('SIGKILL')
    relay = await relayProcess(['--mailboxes', storage], env)
    await ended
    await program.stop()
    for (const writer of writers) {
      await writer.verify(httpMailbox(relay.url, writer.id, systemClock()))
      if (writer.names === writer.proposed) storedInDoubt++
    }
  }
  assert.equal(await relay.program.stop(), 0)
  console.log(
    `${storage}: ${kills} kills and ${overlaps} second processes lost none of ${acknowledged} acknowledged appends; ${storedInDoubt} more were stored without an answer`
  )
}

export async function keepAppending(
  writer: MailboxWriter,
  url: string,
  onStored: () => void
): Promise<never> {
  const mailbox = httpMailbox(url, writer.id, systemClock())
  for (;;) {
    const replaces = writer.names.map(segmentNumberOf).filter(() => randomInt(6) === 0)
    const { status } = await writer.append(mailbox, { replaces, bytes: 2 ** randomInt(9, 19) })
    assert.equal(status, 'stored')
    onStored()
  }
}

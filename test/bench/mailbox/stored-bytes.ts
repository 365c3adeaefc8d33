/** The size of a mailbox whose entries are each overwritten about ten times, in random order. */
import { randomInt } from 'node:crypto'
import { memoryStorage } from '../../../src/adapters/memory/memory-storage.ts'
import { rowKey } from '../../../src/dynamo/protocol/machine/storage-layout.ts'
import { createInvite, createPeer } from '../../../src/entry/nodejs.ts'
import type { Relay } from '../../../src/entry/relay.ts'
import { intactRows } from '../../../src/store/engine/disk/intact-rows.ts'
import { printTable } from '../../setup/table.ts'
import { edit, fill, itemsOf, synced } from './list.ts'
import { counted } from './relay-counts.ts'

const [itemCount, editCount, editsPerUpload] = [1000, 10_000, 50]

export async function printStoredBytes(relay: Relay): Promise<void> {
  const storage = memoryStorage()
  const invite = createInvite({ relays: relay.url })
  const peer = await createPeer({ ...invite, storage, listen: [], mailbox: true })
  const items = itemsOf(peer)
  await fill(items, itemCount)
  const sizes: number[] = []
  for (let edits = 0; edits < editCount; edits += editsPerUpload) {
    await Promise.all(
      Array.from({ length: editsPerUpload }, () => edit(items, randomInt(itemCount)))
    )
    await synced(peer)
    sizes.push(counted(relay, 'stored_bytes'))
  }
  let recordBytes = 0
  const prefix = rowKey(new Uint8Array())
  for await (const { key, value } of intactRows(storage, { prefix }, () => undefined))
    recordBytes += key.length + value.length
  await peer.eraseMailbox()
  await peer.refillMailbox()
  await synced(peer)
  await peer.stop()
  const figures = {
    "a member's records": recordBytes,
    'the mailbox': sizes.at(-1) ?? NaN,
    'the mailbox at its largest': Math.max(...sizes),
    'the mailbox without garbage': counted(relay, 'stored_bytes')
  }
  printTable(
    [`after ${editCount} edits of ${itemCount} items`, 'kB', 'to the records'],
    Object.entries(figures).map(([name, bytes]) => [
      name,
      (bytes / 1000).toFixed(0),
      (bytes / recordBytes).toFixed(2)
    ])
  )
}

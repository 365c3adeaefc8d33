/**
 * Marks a *lone folder*: one whose program has run without anybody to join, and has never said that
 * it is a server. Say that Ada tries a script on a folder, and adds `join` the next day. Her first
 * run had to be a server, since others might have joined it. The mark tells her folder from that of
 * a real server, whose stored member record looks the same. No folder of 0.10.0 has the mark.
 */
import type { Storage } from '../../../dynamo/ports/storage.ts'
import { metaKey } from '../../../dynamo/protocol/machine/storage-layout.ts'
import { readOrDamaged } from './intact-rows.ts'
import { withShare } from './reserve-share.ts'

const loneKey = metaKey('lone/1')

/** Only the row's presence matters, so a damaged row counts as set. */
export async function isMarkedLone(storage: Storage): Promise<boolean> {
  return (await readOrDamaged(storage, loneKey)) !== undefined
}

export async function markLone(storage: Storage, isLone: boolean): Promise<void> {
  await storage.write(
    withShare([
      isLone
        ? { type: 'put', key: loneKey, value: Uint8Array.of(1) }
        : { type: 'delete', key: loneKey }
    ])
  )
}

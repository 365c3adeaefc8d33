/**
 * Moves the offline writes that a client of release 0.1.0 stored into the *outbox*, today's queue
 * of unsent writes.
 *
 * That release stored them as copies in its replica, with hints for their owners. Hinted handoff is
 * no good way to deliver them, because an owner that refuses a hinted copy does not say why. The
 * client could not tell a final refusal from a passing one, and would offer the write for ever.
 *
 * In the outbox a write keeps its request id, and so counts once even if an owner has it already.
 */
import { seenWritesMax, transferPageRows } from '../../../../dynamo/core/limits.ts'
import { withoutDots } from '../../../../dynamo/core/versions/causal-context.ts'
import { wallTimeMs } from '../../../../dynamo/core/versions/hybrid-clock.ts'
import { maximalSiblings, type WholeRecord } from '../../../../dynamo/core/versions/record.ts'
import { isRoomKey } from '../../../../dynamo/core/room-key.ts'
import type { PutCall } from '../../../../dynamo/protocol/wire/messages.ts'
import { dropHints, hintedKeys, type RunningPeer } from './client-hints.ts'

interface AdoptingOutbox {
  /** Resolves to true once the write is on the disk. */
  adopt(
    write: Pick<PutCall, 'key' | 'seen' | 'value' | 'request' | 'isUpdate' | 'expiresAtMs'>,
    madeAtMs: number
  ): Promise<boolean>
}

/**
 * Moves the writes of each key with a hint into the outbox, and then drops the key's hints.
 * `copyOf` reads the key from the replica. If the outbox cannot store a write, the hints stay.
 */
export async function adoptEarlierWrites(
  run: RunningPeer,
  outbox: AdoptingOutbox,
  copyOf: (key: Uint8Array) => Promise<WholeRecord | undefined>
): Promise<void> {
  const keys = run.protocol.isClient ? hintedKeys(run) : []
  const keyIfAdopted = async (key: Uint8Array): Promise<readonly Uint8Array[]> => {
    const copy = await copyOf(key)
    if (copy === undefined) return []
    // That release also wrote the heartbeats of presence rooms as keys. They are long outdated.
    const mayDropHints = isRoomKey(key) || (await adoptCopy(outbox, key, copy))
    return mayDropHints ? [key] : []
  }
  for (let first = 0; first < keys.length; first += transferPageRows) {
    const page = keys.slice(first, first + transferPageRows)
    const adopted = await Promise.all(page.map(keyIfAdopted))
    await dropHints(run, adopted.flat())
  }
}

async function adoptCopy(
  outbox: AdoptingOutbox,
  key: Uint8Array,
  copy: WholeRecord
): Promise<boolean> {
  const siblings = maximalSiblings(copy)
  const stored = siblings.map(({ dot, request, value, superseded, wallTime, expiresAtMs = 0 }) => {
    // A write supersedes what its context covers. The copy's context covers all its siblings, so
    // the other siblings are taken out of it. Otherwise this write would overwrite them.
    const others = siblings.flatMap(other => (other.dot === dot ? [] : [other.dot]))
    const seen = {
      context: withoutDots(copy.context, others),
      writes: superseded.slice(0, seenWritesMax)
    }
    return outbox.adopt(
      { key, seen, value, request, isUpdate: false, expiresAtMs },
      // The time at which the write was made. It is at least 1, because 0 in a put means "not
      // given".
      Math.max(wallTimeMs(wallTime), 1)
    )
  })
  return !(await Promise.all(stored)).includes(false)
}

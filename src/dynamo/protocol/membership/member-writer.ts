/**
 * Writes membership records to this peer's storage, and retries until they are durable. A
 * membership record says what is known of one member, such as its status.
 *
 * Say that Ada and Ben are the only members, and Ben leaves for good. Ada must still know that
 * after a restart, because nobody is left to tell her. So a failed write is never just dropped.
 *
 * A record takes effect before it is durable. If a crash loses it, the peer learns it again from
 * other members, if there are any.
 */
import { concatBytes } from '../../core/bytes/bytes.ts'
import { encodeUtf8 } from '../../core/bytes/codec.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { encodeMember, type MemberRecord } from '../../core/members/member-record.ts'
import type { BatchOperation } from '../machine/effect.ts'
import { Machine, storageRetryMs, Timer } from '../machine/io.ts'
import { prefixes } from '../machine/storage-layout.ts'
import { spawn } from '../machine/task.ts'

/**
 * The storage operations for one member, which replace any earlier ones that are not durable yet.
 * Most members have only the row of their record. This peer's own batch also has its identity.
 */
export interface MemberRows {
  readonly peer: PeerId
  readonly batch: readonly BatchOperation[]
}

/** The storage key of a member's record. */
export function memberKey(peer: PeerId): Uint8Array {
  return concatBytes(prefixes.member, encodeUtf8(peer))
}

export class MemberWriter extends Machine<{ allDurable(): void }> {
  /** Each member's newest rows, until they are durable. */
  readonly #pending = new Map<PeerId, MemberRows>()
  readonly #retry = new Timer(this.io, () => this.write([...this.#pending.values()]))

  /** True when all that is known of this member is durable. */
  isDurable(peer: PeerId): boolean {
    return !this.#pending.has(peer)
  }

  get isAllDurable(): boolean {
    return this.#pending.size === 0
  }

  /**
   * Writes one batch. `done` is called when the write succeeds or fails, or at once if there is
   * nothing to write.
   */
  write(members: readonly MemberRows[], done?: () => void): void {
    if (members.length === 0) return done?.()
    for (const rows of members) this.#pending.set(rows.peer, rows)
    spawn(this.io.write(members.flatMap(({ batch }) => batch)), isDurable => {
      done?.()
      if (!isDurable) return this.#retry.by(this.nowMs + storageRetryMs)
      for (const rows of members)
        if (this.#pending.get(rows.peer) === rows) this.#pending.delete(rows.peer)
      if (this.isAllDurable) this.dependencies.allDurable()
    })
  }
}

/** Returns the storage operation that writes a record. Each record object is encoded only once. */
export function memberRow(record: MemberRecord): BatchOperation {
  const known = rows.get(record)
  if (known !== undefined) return known
  const operation: BatchOperation = {
    type: 'put',
    key: memberKey(record.peerId),
    value: encodeMember(record)
  }
  rows.set(record, operation)
  return operation
}

const rows = new WeakMap<MemberRecord, BatchOperation>()

/** Deletes the row of a forgotten member. */
export function noRow(peer: PeerId): MemberRows {
  return { peer, batch: [{ type: 'delete', key: memberKey(peer) }] }
}

/**
 * Member records on their way to the disk. One that the disk refused is written again until it is kept: a peer that lets a leaving member go
 * must know so after a restart too, when perhaps nobody is left to tell it. What is known counts at once, durable or not; after a crash the rest
 * is learnt from others, where there are others.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { encodeMember, type MemberRecord } from '../../core/members/member-record.ts'
import type { BatchOperation } from '../machine/effect.ts'
import { Machine, storageRetryMs, Timer } from '../machine/io.ts'
import { memberKey } from '../machine/storage-layout.ts'
import { spawn } from '../machine/task.ts'

/** What is kept of a member, and replaces all that was kept of it before. */
export interface MemberRows {
  readonly peer: PeerId
  readonly batch: readonly BatchOperation[]
}

export class MemberKeeper extends Machine<{ allKept(): void }> {
  /** The newest of each member that is not durable yet. */
  readonly #unkept = new Map<PeerId, MemberRows>()
  readonly #retry = new Timer(this.io, () => this.keep([...this.#unkept.values()]))

  /** True when all that is known of this member is durable. */
  isKept(peer: PeerId): boolean {
    return !this.#unkept.has(peer)
  }

  get isAllKept(): boolean {
    return this.#unkept.size === 0
  }

  /** Writes them in one batch; `told` follows once that ended, well or badly, and at once where there is nothing to write. */
  keep(members: readonly MemberRows[], told?: () => void): void {
    if (members.length === 0) return told?.()
    for (const rows of members) this.#unkept.set(rows.peer, rows)
    spawn(this.io.write(members.flatMap(({ batch }) => batch)), isDurable => {
      told?.()
      if (!isDurable) return this.#retry.by(this.nowMs + storageRetryMs)
      for (const rows of members) if (this.#unkept.get(rows.peer) === rows) this.#unkept.delete(rows.peer)
      if (this.isAllKept) this.parts.allKept()
    })
  }
}

/** The row of a member's newest record. */
export function memberRow(record: MemberRecord): BatchOperation {
  const known = rows.get(record)
  if (known !== undefined) return known
  const operation: BatchOperation = { type: 'put', key: memberKey(record.peerId), value: encodeMember(record) }
  rows.set(record, operation)
  return operation
}

const rows = new WeakMap<MemberRecord, BatchOperation>()

/** What is kept of a member that is forgotten. */
export function noRow(peer: PeerId): MemberRows {
  return { peer, batch: [{ type: 'delete', key: memberKey(peer) }] }
}

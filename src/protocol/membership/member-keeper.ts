/**
 * Member records on their way to the disk. One that the disk refused is written again until it is kept: a peer that lets a leaving member go
 * must know so after a restart too, when perhaps nobody is left to tell it. What is known counts at once, durable or not; after a crash the rest
 * is learnt from others, where there are others.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { encodeMember, type MemberRecord } from '../../core/members/member-record.ts'
import type { BatchOperation, Effect } from '../machine/effect.ts'
import type { Instant } from '../machine/instant.ts'
import { memberKey } from '../machine/storage-layout.ts'

/** Pause after the storage failed. */
const retryAfterMs = 1000

/** What is kept of a member, and replaces all that was kept of it before. */
export interface MemberRows {
  readonly peer: PeerId
  readonly batch: readonly BatchOperation[]
}

export class MemberKeeper {
  readonly #allKept: (effects: Effect[]) => void
  /** The newest of each member that is not durable yet. */
  readonly #unkept = new Map<PeerId, MemberRows>()
  #retryAtMs = Number.POSITIVE_INFINITY

  /** `allKept` is called when all that is known has become durable. */
  constructor(allKept: (effects: Effect[]) => void) {
    this.#allKept = allKept
  }

  /** True when all that is known of this member is durable. */
  isKept(peer: PeerId): boolean {
    return !this.#unkept.has(peer)
  }

  get isAllKept(): boolean {
    return this.#unkept.size === 0
  }

  /** Writes them in one batch; `told` follows once that ended, well or badly, and at once where there is nothing to write. */
  keep(members: readonly MemberRows[], told: readonly Effect[], effects: Effect[]): void {
    if (members.length === 0) {
      effects.push(...told)
      return
    }
    for (const rows of members) this.#unkept.set(rows.peer, rows)
    effects.push({
      kind: 'write',
      batch: members.flatMap(({ batch }) => batch),
      then: told,
      done: (_now, out) => {
        for (const rows of members) if (this.#unkept.get(rows.peer) === rows) this.#unkept.delete(rows.peer)
        if (this.isAllKept) this.#allKept(out)
      },
      fail: (now, _failure, out) => {
        out.push(...told)
        this.#retryAtMs = Math.min(this.#retryAtMs, now.ms + retryAfterMs)
      }
    })
  }

  deadline(): number {
    return this.#retryAtMs
  }

  wake(now: Instant, effects: Effect[]): void {
    if (now.ms < this.#retryAtMs) return
    this.#retryAtMs = Number.POSITIVE_INFINITY
    if (this.#unkept.size > 0) this.keep([...this.#unkept.values()], [], effects)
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

/**
 * The commit in which a coordinator stores its own copy of a write.
 *
 * An application may add *companions* to a write, such as its history record
 * (`dynamo/core/write-check.ts`). A companion has its own key, and is replicated like any put,
 * although no caller waits for it. On this peer, however, its rows go into the same commit as the
 * write. So a crash never leaves a write without its history record.
 *
 * The replica drives a commit by callbacks, in this order:
 *
 * 1. The put's coordinator calls `mint`, which hands the put to the replica.
 * 2. The replica gives the write its dot, and calls back `minted`. In that callback the coordinator
 *    calls `complete`, which starts the companions. They collect their rows in `#companionRows`.
 * 3. The replica calls back `hints` for further rows to commit, and so gets the companions' rows.
 * 4. When the commit has ended, the replica calls `settled` or `fail`.
 */
import { none } from '../../core/containers/short-list.ts'
import { requestOf, type PeerId, type RequestId } from '../../core/identifiers.ts'
import type { Dot } from '../../core/versions/dot.ts'
import { nothingSeen } from '../../core/versions/record.ts'
import type { CompanionWrite, LocalRowWrite } from '../../core/write-check.ts'
import type { Admits, MintListener, ReplicaOperations } from '../replica/replica-operation.ts'
import type { RowWrite } from '../replica/row-operation.ts'
import type { PutCall } from '../wire/messages.ts'

const companionTimeoutMs = 10_000

/** The application's validation of a put, and the companions that it adds to an accepted put. */
export interface PutCheck {
  readonly admits: Admits
  /** The companion writes of the write that was admitted last (`dynamo/core/write-check.ts`). */
  readonly companions: () => readonly CompanionWrite[]
  /** The local rows that go into that write's commit. */
  readonly rows: () => readonly LocalRowWrite[]
}

export const unchecked: PutCheck = { admits: () => true, companions: () => none, rows: () => none }

export type CommitListener = Omit<MintListener, 'admits' | 'settled'>

export interface LocalCommit {
  /** True if sending the write to a replica may be delayed, for batching (`deferred-copies.ts`). */
  readonly mayDeferCopies: boolean
  /** Gives the write its *dot*, which is its event in the vector clock, and stores the write. */
  mint(from: PeerId, put: PutCall, listener: CommitListener): void
  /**
   * Adds the companions to the commit, once the dot is known. Returns `'shared'` if the commit has
   * several writes, and otherwise `'alone'`. The writes of a shared commit are replicated only
   * when it is durable. Replicas store them one by one, so if the commit failed here, they could be
   * left with the history record of a write that never happened.
   */
  complete(dot: Dot): 'alone' | 'shared'
}

interface CommitDependencies {
  readonly operations: ReplicaOperations
  readonly coordinator: {
    startCompanion(put: PutCall, commit: LocalCommit, onStored: (() => void) | undefined): void
  }
}

/** The commit of a caller's write, with the companions that the application adds. */
export class WriteCommit implements LocalCommit {
  readonly mayDeferCopies = true
  readonly #dependencies: CommitDependencies
  readonly #request: RequestId
  readonly #check: PutCheck
  #companionRows: readonly RowWrite[] = none
  #localRows: readonly LocalRowWrite[] = none

  constructor(dependencies: CommitDependencies, request: RequestId, check: PutCheck) {
    this.#dependencies = dependencies
    this.#request = request
    this.#check = check
  }

  mint(from: PeerId, put: PutCall, listener: CommitListener): void {
    this.#dependencies.operations.mint(from, put, {
      admits: this.#check.admits,
      takesHints: record => listener.takesHints?.(record) ?? true,
      minted: (write, record) => {
        const own = listener.minted(write, record)
        if (this.#companionRows === none) return own
        // `own` has the effects that send the write to the other owners. Each companion has such
        // effects too, in the field `then` of its `RowWrite`, and those go first. So if this peer
        // is lost, an owner that has got the write has its companions too.
        return [...this.#companionRows.flatMap(({ then = none }) => then), ...own]
      },
      // The rows that `hints` returns go into the write's commit, so the companions' rows join them.
      hints: record => {
        const own = listener.hints(record)
        if (this.#isAlone) return own
        return [...own, ...this.#localRows, ...this.#companionRows.flatMap(({ batch }) => batch)]
      },
      settled: () => this.#companionRows.forEach(({ done }) => done?.()),
      refused: reason => listener.refused(reason),
      fail: failure => {
        for (const { fail } of this.#companionRows) fail?.(failure === 'full' ? failure : 'failed')
        listener.fail(failure)
      }
    })
  }

  complete(dot: Dot): 'alone' | 'shared' {
    for (const companion of this.#check.companions())
      this.#dependencies.coordinator.startCompanion(
        putOf(companion, this.#request),
        this.#commitOf(companion, dot),
        companion.onStored
      )
    this.#localRows = this.#check.rows()
    return this.#isAlone ? 'alone' : 'shared'
  }

  get #isAlone(): boolean {
    return this.#companionRows === none && this.#localRows.length === 0
  }

  /** A companion writes nothing by itself: it adds its rows to this commit. */
  #commitOf({ staysCached = false }: CompanionWrite, mainDot: Dot): LocalCommit {
    return {
      mayDeferCopies: false,
      complete: () => 'shared',
      mint: (_from, put, listener) => {
        const rows = this.#dependencies.operations.mintCompanion(put, mainDot, staysCached, {
          ...listener,
          admits: unchecked.admits,
          settled: () => undefined
        })
        this.#companionRows = this.#companionRows.concat(rows ?? [])
      }
    }
  }
}

function putOf(companion: CompanionWrite, request: RequestId): PutCall {
  return {
    key: companion.key,
    value: companion.value,
    expiresAtMs: companion.expiresAtMs,
    seen: nothingSeen,
    request: requestOf(request, companion.value),
    w: 1,
    sloppy: true,
    timeoutMs: companionTimeoutMs,
    isUpdate: false,
    madeAtMs: 0,
    series: none
  }
}

/**
 * Whether this device's writes have reached a server. A key has not while the device holds a hint for each of its durable owners.
 * Hints are on disk, so the answer is also right after a reload.
 */
import { toMapKey } from '../../core/bytes.ts'
import { Counts } from '../../core/counts.ts'
import type { StoredRecord } from '../../core/versions/record.ts'
import { ownersOf } from '../../protocol/partition/routing.ts'
import type { SyncState } from '../api/sync.ts'
import { presencePrefix } from '../input/key-input.ts'
import { live, type Live } from '../runtime/live.ts'
import { peerState } from '../cluster/peer-view.ts'
import type { ReadParts } from '../requests/reads.ts'

/** How often subscribed states are computed. Too many events bear on them to follow each. */
const checkEveryMs = 250

/** Selects keys, given by {@link toMapKey}. */
type Scope = (name: string) => boolean

/** True while a settling device may hold writes from before it met the cluster, which have no hints. */
function holdsUnhinted({ settling, transfer }: ReadParts['ringPeer']): boolean {
  return settling.isUnderWay && [...transfer.pass.owed.values()].some(({ sums }) => sums.length === 0)
}

export class SyncStates {
  /** False until the application uses a collection or a sync state. Other peers do not pay for the tracking. */
  isOn = false
  readonly #parts: () => ReadParts
  readonly #saving = new Counts<string>()
  readonly #checks = new Set<() => void>()
  #cancel: (() => void) | undefined
  #isStopped = false

  constructor(parts: () => ReadParts) {
    this.#parts = parts
  }

  live(scope: Scope): Live<SyncState> {
    this.isOn = true
    const snapshot = (): SyncState => this.#state(name => scope(name) && !name.startsWith(presencePrefix))
    const { subscribe } = live<SyncState>('saving', (set, signal) => {
      const check = (): void => set(snapshot())
      this.#checks.add(check)
      signal.addEventListener('abort', () => this.#checks.delete(check))
      check()
      this.#schedule()
    })
    return { subscribe, snapshot }
  }

  /** Counts a write as under way until it settles. */
  during<Result>(key: Uint8Array, write: Promise<Result>): Promise<Result> {
    if (!this.isOn) return write
    const name = toMapKey(key)
    const isFirst = !this.#saving.has(name) && !name.startsWith(presencePrefix)
    this.#saving.add(name, 1)
    if (isFirst) for (const check of this.#checks) check()
    return write.finally(() => this.#saving.add(name, -1))
  }

  /**
   * Takes on the handoff of a write that no durable peer has acknowledged. Another tab may hold the hint, but it may close, and this
   * device would not learn of the delivery.
   */
  owe(key: Uint8Array, written: StoredRecord): Promise<void> | undefined {
    if (!this.isOn || toMapKey(key).startsWith(presencePrefix)) return undefined
    const { ringPeer, driver, clock, options } = this.#parts()
    const { self, hints, operations } = ringPeer
    const owners = ownersOf(ringPeer, key)
    const servers = owners.filter(owner => owner !== self && ringPeer.isDurable(owner))
    // Owners take from a client only what it has minted, and that has its hints.
    if (servers.length === 0 || ringPeer.gate.isClient) return undefined
    const targets = owners.includes(self) ? servers : owners
    return new Promise<void>(resolve => {
      // The write is acknowledged, even if the disk here fails or hangs.
      const cancel = clock.schedule(options.timeoutMs, resolve)
      const done = (): void => resolve(cancel())
      driver.begin(
        () =>
          operations.merge({ peer: self, as: 'relayed' }, key, written, {
            hints: record => hints.store(targets, key, record),
            refused: done,
            settled: done,
            fail: done
          }),
        done
      )
    })
  }

  stop(): void {
    this.#isStopped = true
    this.#cancel?.()
  }

  #schedule(): void {
    if (this.#isStopped || this.#checks.size === 0) return
    this.#cancel ??= this.#parts().clock.schedule(checkEveryMs, () => {
      this.#cancel = undefined
      this.#schedule()
      for (const check of this.#checks) check()
    })
  }

  #state(scope: Scope): SyncState {
    const { ringPeer, options, connectivity } = this.#parts()
    for (const name of this.#saving.keys()) if (scope(name)) return 'saving'
    if (options.durable) return 'on the server'
    const servers = ringPeer
      .rings()
      .serving.members.map(({ peerId }) => peerId)
      .filter(peer => ringPeer.isDurable(peer))
    // A peer that has just met the cluster may not have made its hints yet.
    if (servers.length === 0 || ringPeer.status === 'joining' || holdsUnhinted(ringPeer))
      return peerState(ringPeer, connectivity) === 'isolated' ? 'waiting for the network' : 'saved here'
    for (const server of servers) {
      for (const [name, { key }] of ringPeer.hints.targets.get(server)?.hints ?? []) {
        if (!scope(name)) continue
        const owners = ownersOf(ringPeer, key).filter(owner => ringPeer.isDurable(owner))
        if (owners.every(owner => ringPeer.hints.find(owner, key) !== undefined))
          return owners.some(owner => ringPeer.isReachable(owner)) ? 'saved here' : 'waiting for the network'
      }
    }
    return 'on the server'
  }
}

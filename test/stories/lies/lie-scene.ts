/**
 * The fixture for Byzantine faults (*lies*): a cluster with one malicious member, the *liar*. It
 * checks that keys stay writable, honest owners converge, limits hold, and no honest peer is
 * accused. Any member may overwrite data, so the causal history is not checked.
 */
import { assert } from '../../../src/dynamo/core/errors.ts'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import type { Prng } from '../../../src/dynamo/core/prng.ts'
import type { ProtocolEvent } from '../../../src/dynamo/protocol/machine/effect.ts'
import type { Misconduct } from '../../../src/dynamo/protocol/machine/misconduct.ts'
import type { Message } from '../../../src/dynamo/protocol/wire/messages.ts'
import type { Cluster } from '../../../src/simulation/cluster/cluster.ts'
import { peerName } from '../../../src/simulation/cluster/simulated-identity.ts'
import { shuffled } from '../../../src/simulation/faults/fault-kinds.ts'
import { Liar } from './liar.ts'

/** Limits that a flood reaches cheaply. */
export const smallLimits = {
  keysMax: 480,
  heldSiblingsMax: 1024,
  hintBytesMax: 512 * 1024
} as const

/** Time in which anti-entropy has compared all owners, and repaired them. */
export const repairMs = 30_000

/** A key that the liar owns with two honest peers. */
export interface Target {
  readonly key: string
  readonly first: PeerId
  readonly second: PeerId
  /** An honest peer that does not own it. */
  readonly outsider: PeerId
}

export class LieScene {
  readonly cluster: Cluster
  readonly random: Prng
  readonly liar: Liar
  readonly problems: Set<string> = new Set()
  /** The keys that were lied about. */
  readonly targets: Target[] = []
  /**
   * False while other faults happen too. Any message may be lost then, so only safety is checked.
   */
  isCalm = true
  /** Set it to lose real messages. */
  loses: ((message: Message, to: PeerId) => boolean) | undefined
  #keys = 0
  #writes = 0
  /** What honest peers had counted of each report, when it was last looked for. */
  readonly #counted = new Map<string, number>()

  constructor(cluster: Cluster, random: Prng) {
    this.cluster = cluster
    this.random = random
    this.liar = new Liar(cluster, peerName(random.below(cluster.peers.length)))
    cluster.withholds = ({ to, message }, from) =>
      this.loses?.(message, to) === true ||
      (from === this.liar.peer && this.liar.replaces(to, message))
    cluster.observer = {
      reported: (peer, event) => this.#reported(peer, event),
      threw: (peer, error) =>
        this.found(`${peer} broke: ${error instanceof Error ? error.message : 'unknown'}`)
    }
  }

  found(problem: string): void {
    if (!this.problems.has(problem))
      this.cluster.trace.add(this.cluster.time.nowMs, '', `PROBLEM ${problem}`)
    this.problems.add(problem)
  }

  /** Checks liveness. It counts only while no other faults happen. */
  expect(holds: boolean, problem: string): void {
    if (!holds && this.isCalm) this.found(problem)
  }

  /**
   * Since the last such check, an honest peer must have named the liar as the culprit, or as the
   * peer that the lie came through.
   */
  expectReported(kind: Misconduct['kind'], as: 'culprit' | 'via'): void {
    const reports = this.cluster
      .running()
      .flatMap(({ ringPeer }) => ringPeer?.witness.reports ?? [])
    const count = reports.reduce(
      (sum, each) => sum + (each.kind === kind && each[as] === this.liar.peer ? each.count : 0),
      0
    )
    this.expect(
      count > (this.#counted.get(kind + as) ?? 0),
      `UNTOLD: no report of ${kind} has the liar as its ${as}`
    )
    this.#counted.set(kind + as, count)
  }

  /** An unused key that these peers own, and `outsider` does not. */
  freshKey(owners: readonly PeerId[], outsider?: PeerId): string {
    for (let tries = 0; ; tries++) {
      const key = `key${this.#keys++}`
      const actual = this.cluster.owners(key, this.liar.peer)
      if (
        owners.every(owner => actual.includes(owner)) &&
        actual.every(owner => owner !== outsider)
      )
        return key
      assert(tries < 10_000, 'no key has such owners')
    }
  }

  /** A new key with an honest value. */
  async target(): Promise<Target> {
    await this.cluster.runUntil(
      () =>
        this.cluster.peer(this.liar.peer).ringPeer?.ring().members.length ===
        this.cluster.peers.length
    )
    const key = this.freshKey([this.liar.peer])
    const [first, second, outsider] = this.cluster
      .preferenceList(key, this.liar.peer)
      .filter(peer => peer !== this.liar.peer)
    assert(
      first !== undefined && second !== undefined && outsider !== undefined,
      'a run with lies needs four peers'
    )
    // The honest owners take their parts in random order. The defaults only satisfy the compiler.
    const [one = first, other = second] = shuffled(this.random, [first, second])
    const target = { key, first: one, second: other, outsider }
    this.targets.push(target)
    await this.cluster.put(one, key, 'honest', { quorum: 3 })
    return target
  }

  /**
   * Reads a key, overwrites it with the read's context, and returns the new value. Both calls must
   * succeed, except that the read of a key that the liar has flooded with siblings must be
   * `'too-large'`.
   */
  async overwrite(peer: PeerId, key: string, when: string, r = 2): Promise<string> {
    const value = `later ${++this.#writes}`
    const read = await this.cluster.get(peer, key, { quorum: r })
    const written = await this.cluster.put(peer, key, value, { context: read.context })
    const isFlooded = read.values.length > smallLimits.heldSiblingsMax / 2
    const isRead = read.status === (isFlooded ? 'too-large' : 'ok')
    this.expect(
      isRead && written.status === 'ok',
      `BLOCKED: ${when}, get is ${read.status} and put is ${written.status}`
    )
    return value
  }

  /** The honest owners must hold the same values: only `value`, if it is given. */
  expectHeld({ key, first, second }: Target, when: string, value?: string): void {
    const [one = '', other = ''] = [first, second].map(owner =>
      this.cluster.copyValues(owner, key).join()
    )
    const held = `[${one.slice(0, 60)}] and [${other.slice(0, 60)}]`
    this.expect(
      one === other && one === (value ?? one),
      `LASTING: ${when}, the honest owners of ${key} hold ${held}`
    )
  }

  #reported(peer: PeerId, event: ProtocolEvent): void {
    if (event.type === 'misconduct') {
      const { culprit = this.liar.peer, kind } = event.report
      if (culprit !== this.liar.peer)
        this.found(`ACCUSED: ${peer} accuses the honest ${culprit} of ${kind}`)
    } else if (event.type === 'key-changed') {
      const { heldSiblingsMax } = smallLimits
      if (event.record.siblings.length > heldSiblingsMax)
        this.found(`${peer} keeps more than ${heldSiblingsMax} siblings of a key`)
      if ((this.cluster.peer(peer).ringPeer?.member?.index.keys ?? 0) > smallLimits.keysMax)
        this.found(`${peer} keeps more than keysMax keys`)
    }
  }
}

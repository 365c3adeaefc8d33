/** A simulated browser that shows a shared list, and what a reference model says that it must know. */
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { counter, text, type Peer } from '../../../../src/entry/public.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import type { PeerProfile } from '../../../../src/simulation/cluster/peer-dependencies.ts'

/** The defaults of a browser. Nobody joins by it, so without a server it founds a ring. */
export const browser = { durable: false, isEntrance: false, settleMs: 60_000 }

export const listOf = (peer: Peer) => peer.collection('packing', { of: text() })
const votesOf = (peer: Peer) => peer.collection('votes', { of: counter() })

/** An edit of the model. Knowing a set of edits decides what a friend reads. */
export interface Edit {
  readonly kind: 'add' | 'delete' | 'vote'
  readonly id: string
}

export class Friend {
  known = new Set<Edit>()
  /** True if she has made an edit since she last met anybody. */
  hasUnshared = false
  #id: PeerId | undefined
  #screen: ReturnType<ReturnType<typeof listOf>['live']> | undefined
  readonly #cluster: Cluster
  readonly #profile: PeerProfile

  constructor(cluster: Cluster, profile: PeerProfile = browser) {
    this.#cluster = cluster
    this.#profile = profile
  }

  get id(): PeerId {
    if (this.#id === undefined) throw new Error('This friend has never opened the page.')
    return this.#id
  }

  get expectedIds(): string[] {
    const deleted = new Set(this.#idsOf('delete'))
    return this.#idsOf('add')
      .filter(id => !deleted.has(id))
      .sort()
  }

  get screen() {
    return this.#screen?.snapshot()
  }

  get shownIds(): string[] {
    return this.screen?.entries.map(({ id }) => id) ?? []
  }

  async open(): Promise<this> {
    if (this.#id === undefined) this.#id = this.#cluster.add(this.#profile)
    else this.#cluster.start(this.#id)
    this.#cluster.peer(this.#id).storage.answerDelayMs = 2
    this.#screen = await this.ask(async peer => listOf(peer).live())
    this.#screen.subscribe(() => undefined)
    return this
  }

  /** A tab says no goodbye. */
  close(): void {
    this.#cluster.crash(this.id)
  }

  ask<Answer>(call: (peer: Peer) => Promise<Answer>): Promise<Answer> {
    return this.#cluster.ask(this.id, call)
  }

  group() {
    return this.ask(async peer => peer.group().snapshot())
  }

  async edit(kind: Edit['kind'], id: string): Promise<void> {
    await this.ask<unknown>(peer => {
      if (kind === 'vote') return votesOf(peer).update('beach', (votes = 0) => votes + 1)
      return kind === 'add' ? listOf(peer).put(id, id) : listOf(peer).delete(id)
    })
    this.known.add({ kind, id })
    this.hasUnshared = true
  }

  /** How her reads and her screen differ from the model. */
  async problems(online: readonly Friend[]): Promise<string[]> {
    const others = online.filter(other => other !== this).map(({ id }) => id)
    const { state, warnings } = await this.ask(async peer => peer.status())
    const votes = await this.ask(peer => votesOf(peer).get('beach'))
    const { firstSync: _firstSync, syncedAt: _syncedAt, ...group } = await this.group()
    const checks = {
      READ: [await this.ask(peer => listOf(peer).keys()), this.expectedIds],
      SCREEN: [
        [this.screen?.isKnown, this.shownIds],
        [true, this.expectedIds]
      ],
      COUNT: [votes.value ?? 0, this.#idsOf('vote').length],
      GROUP: [
        group,
        { isKnown: true, online: others.sort(), isShared: !this.hasUnshared, isReceiving: false }
      ],
      STATUS: [
        [state, warnings],
        ['up', []]
      ]
    }
    return Object.entries(checks).flatMap(([check, pair]) => {
      const [found, expected] = pair.map(value => JSON.stringify(value))
      return found === expected ? [] : [`${check}: ${this.id} has ${found}, and not ${expected}`]
    })
  }

  #idsOf(kind: Edit['kind']): string[] {
    return [...this.known].filter(edit => edit.kind === kind).map(({ id }) => id)
  }
}

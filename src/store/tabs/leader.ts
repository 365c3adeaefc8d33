/** The tab that runs the peer, for one term: from getting the lock to losing it. */
import type { Peer } from '../api/peer.ts'
import { createPeerOn } from '../service/start.ts'
import { LocalPeer } from '../service/lifecycle.ts'
import type { Platform } from '../runtime/platform.ts'
import { lastRunRow } from './last-run.ts'
import { LeaderSession } from './leader-session.ts'
import type { Link } from './link.ts'
import { directLink } from '../service/service.ts'

export interface Term {
  /** Aborts when the lock is lost. The storage must refuse everything from then on. */
  readonly lease: AbortSignal
  /** Calls are waiting, so the start does not wait for other peers. */
  readonly isTakeover: boolean
  /** See `last-run.ts`. */
  readonly runName: string
  /** The database shows that another tab has taken over. */
  fenced(): void
  /** The peer has stopped for all tabs, as after `leave`. */
  ended(isForgotten: boolean): void
}

export async function lead(platform: Platform, options: unknown, term: Term): Promise<Leader> {
  let leader: Leader | undefined = undefined
  let goodbye = (): void => undefined
  const onGoodbye: Platform['onGoodbye'] = say => {
    goodbye = say
    return () => leader?.peerStopped()
  }
  const peer = await createPeerOn({ ...platform, onGoodbye }, options, { waitsForOthers: !term.isTakeover })
  leader = new Leader(peer as LocalPeer, term, goodbye)
  return leader
}

export class Leader {
  readonly link: Link
  readonly #peer: LocalPeer
  readonly #term: Term
  readonly #goodbye: () => void
  readonly #sessions = new Set<LeaderSession>()
  #isResigning = false
  #lastFollower: PromiseWithResolvers<void> | undefined
  #isForgotten = false
  #saved = ''

  constructor(peer: LocalPeer, term: Term, goodbye: () => void) {
    this.#peer = peer
    this.#term = term
    this.#goodbye = goodbye
    this.link = directLink(peer)
    this.peer.addEventListener('storage:lost', ({ detail }) => detail.code === 'ERR_STORE_LOCKED' && queueMicrotask(term.fenced))
    this.peer.addEventListener('storage:forgotten', () => (this.#isForgotten = true))
    this.#save()
  }

  get peer(): Peer {
    return this.#peer
  }

  accept(name: string): void {
    if (this.#isResigning) return
    const session: LeaderSession = new LeaderSession(name, this.link, () => {
      this.#sessions.delete(session)
      if (this.#sessions.size === 0) this.#lastFollower?.resolve()
    })
    this.#sessions.add(session)
  }

  tick(): void {
    for (const session of this.#sessions) session.tick()
    this.#save()
  }

  peerStopped(): void {
    if (this.#isResigning) return
    // Keep the lock until the followers know, or one of them would start the peer again.
    if (this.#sessions.size > 0) this.#lastFollower = Promise.withResolvers()
    this.#term.ended(this.#isForgotten)
  }

  /** Sends the followers away and stops the peer. */
  async stop(): Promise<void> {
    this.#isResigning = true
    if (this.#lastFollower !== undefined) await this.#lastFollower.promise
    for (const session of this.#sessions) session.close()
    // A storage that was taken over may fail to close, and is no longer ours.
    await this.#peer.stop().catch(() => undefined)
  }

  /** Ends the term without waiting: the page is going away, or another tab already runs this peer. */
  abandon(): void {
    if (!this.#term.lease.aborted) this.#goodbye()
    LocalPeer.inside(this.#peer).parts.network.cut(true)
    void this.stop()
  }

  #save(): void {
    const { seal, storage } = LocalPeer.inside(this.#peer).parts
    const { state, replicaId, ringDigest } = this.#peer.status()
    const version = `${replicaId} ${ringDigest} ${seal.tag}`
    if (version === this.#saved || state === 'stopped' || state === 'storage-lost') return
    this.#saved = version
    // Without the row, the next page waits for the peer.
    storage.write([lastRunRow(this.#term.runName, this.link.mirror, seal)]).catch(() => undefined)
  }
}

/** A simulated cluster with an authority: ada is the operator, the other members are replicas. */
import { isStoreError } from '../../src/dynamo/core/errors.ts'
import type { PeerId } from '../../src/dynamo/core/identifiers.ts'
import type { MemberPeer } from '../../src/dynamo/protocol/roles/member-peer.ts'
import type { RingPeer } from '../../src/dynamo/protocol/ring-peer.ts'
import type { Message } from '../../src/dynamo/protocol/wire/messages.ts'
import { Cluster, type ClusterOptions } from '../../src/simulation/cluster/cluster.ts'
import { PeerClock } from '../../src/simulation/cluster/peer-clock.ts'
import type { PeerProfile } from '../../src/simulation/cluster/peer-dependencies.ts'
import { simulatedSigner } from '../../src/simulation/cluster/simulated-identity.ts'
import type { TicketGrant, TicketOptions } from '../../src/store/api/access.ts'
import { issuedTicket } from '../../src/store/engine/access/issuing.ts'
import type { Peer } from '../../src/store/api/peer.ts'
import { bytesOf } from '../setup/dynamo/message-arbitraries.ts'

export type Terms = Partial<TicketOptions>

/** A name in the form of a real peer id. */
export function idOf(name: string): PeerId {
  return `12D3KooW${name.replaceAll('0', 'z').padStart(44, 'x')}` as PeerId
}

export const authority: PeerId = idOf('key')

export function own(prefix: TicketGrant['prefix']): Terms {
  return { grants: [{ prefix, read: true, write: true }] }
}

export class GuardedCluster extends Cluster {
  /** How far the clock of the login route is ahead. */
  issuerSkewMs = 0

  /** Adds a peer. `terms` is its login route, which may throw. */
  admit(terms: () => Terms, profile: PeerProfile = {}, name?: PeerId): PeerId {
    return this.add(
      {
        ...profile,
        entry: { authority, ticket: ({ peerId }) => this.ticket({ peerId, ...terms() }) }
      },
      undefined,
      name
    )
  }

  ticket(terms: Terms): string {
    return issuedTicket(
      simulatedSigner(authority),
      { cluster: 'simulation', ...terms },
      new PeerClock(this.time, 0).wallMs() + this.issuerSkewMs,
      () => true
    )
  }

  async client(terms: Terms | (() => Terms), profile: PeerProfile = {}): Promise<PeerId> {
    const client = this.admit(
      typeof terms === 'function' ? terms : () => terms,
      { durable: false, ...profile },
      idOf(`${this.peers.length}`)
    )
    await this.run(2000)
    return client
  }

  /** The simulated network only drops a refused peer. A real one says why, so it gets a new ticket. */
  tellOfRefusals(server: PeerId, isShutOut: (peer: PeerId) => boolean = () => false): void {
    const host = this.peer(server)
    host.admit = (peer, hello) => {
      if (isShutOut(peer)) return false
      const admission = host.run?.handlers?.admit(peer, hello)
      if (admission?.admit !== false) return admission !== undefined
      const refusal = { ...admission, by: 'other', isGuest: false } as const
      this.time.after(1, () => this.peer(peer).run?.handlers?.refused(server, refusal))
      return false
    }
  }

  member(peer: PeerId): MemberPeer {
    const { member } = this.inside(peer)
    if (member === undefined) throw new Error(`${peer} is a client`)
    return member
  }

  inside(peer: PeerId): RingPeer {
    const { ringPeer } = this.peer(peer)
    if (ringPeer === undefined) throw new Error(`${peer} does not run`)
    return ringPeer
  }

  /** A client keeps no connection to most members, but may dial any. */
  async connect(client: PeerId, member: PeerId): Promise<void> {
    if (this.network.isConnected(client, member)) return
    this.network.want(client, [...this.network.connectionsOf(client), member])
    await this.runUntil(() => this.network.isConnected(client, member))
  }

  /** Sends messages past the sender's own code. Returns the replies with their ids. */
  async raw(
    from: PeerId,
    to: PeerId,
    ...messages: readonly Message[]
  ): Promise<readonly Message[]> {
    const ids = new Set(messages.flatMap(message => ('id' in message ? [message.id] : [])))
    const replies: Message[] = []
    await this.connect(from, to)
    this.observer = {
      sent: (_by, receiver, reply) =>
        void (receiver === from && 'id' in reply && ids.has(reply.id) && replies.push(reply))
    }
    for (const message of messages) this.peer(to).frame(from, bytesOf(message))
    await this.run(200)
    return replies
  }

  async texts(peer: PeerId, key: string): Promise<readonly (string | undefined)[]> {
    return (await this.ask(peer, it => it.get(key))).texts.toSorted()
  }

  /** `ok`, or the code of the call's error. */
  code(peer: PeerId, call: (peer: Peer) => Promise<unknown>): Promise<string> {
    return this.ask(peer, it =>
      call(it).then(
        () => 'ok',
        (error: unknown) => (isStoreError(error) ? error.code : String(error))
      )
    )
  }
}

export async function guardedCluster(
  members = 3,
  options: ClusterOptions = {}
): Promise<GuardedCluster> {
  const cluster = new GuardedCluster({ trace: false, ...options, peers: 0 })
  for (let index = 0; index < members; index++)
    cluster.admit(() => ({ role: index === 0 ? 'operator' : 'replica' }))
  await cluster.comeUp()
  return cluster
}

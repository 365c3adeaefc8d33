/**
 * A cluster for the tests of an app. Its peers are the real ones, with tickets and signatures, but
 * their storage and their network are in memory. So it needs neither sockets nor libp2p, which do
 * not work among the globals of jsdom.
 */
import { outboxPolicy } from '../../app/policy/outbox-policy.ts'
import { replicaPolicy } from '../../app/policy/replica-policy.ts'
import { clusterKey } from '../../adapters/identity/cluster-key.ts'
import { ed25519Identity, ed25519Verifier } from '../../adapters/identity/ed25519-identity.ts'
import { memoryAddress, memoryHub } from '../../adapters/memory/memory-network.ts'
import { memoryStorage } from '../../adapters/memory/memory-storage.ts'
import { systemClock } from '../../adapters/system/system-clock.ts'
import { systemRandom } from '../../adapters/system/system-random.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { isKeyId, type PeerId } from '../../dynamo/core/identifiers.ts'
import { Inspector } from '../../dynamo/protocol/inspection/inspector.ts'
import { memberCodeWith, type PeerPlatform } from '../../store/peer/service/member-code.ts'
import { issuedTicket } from '../../store/engine/access/issuing.ts'
import type { TicketGrant, TicketOptions } from '../../store/api/access.ts'
import type { StopOptions } from '../../store/api/device.ts'
import type { PeerOptions } from '../../store/api/options.ts'
import type { Peer } from '../../store/api/peer.ts'
import { grantsOfSender, senderOf } from '../../app/keys/action-keys.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import { loadReunion } from '../../store/peer/collections/reunion.ts'
import { PublicPeer } from '../../store/peer/peer.ts'
import type { EngineLink } from '../../store/peer/service/engine-link.ts'
import { startPeer } from '../../store/peer/service/start.ts'

/** Options of {@link TestCluster.device}. */
export interface TestDeviceOptions {
  /** The rights in its ticket. @default it may read and write everything */
  readonly grants?: readonly TicketGrant[] | undefined
  /** Is called for each ticket, as your login is, and gives further grants. @default none */
  readonly grantsOf?: (() => Promise<readonly TicketGrant[]>) | undefined
  /** Adds the `actionGrants` of this user to each of its tickets. @default none */
  readonly user?: string | undefined
}

/** One server, and the devices of a test's users. Two test clusters share nothing. */
export interface TestCluster {
  /** The one durable peer. Use it to put what a test begins with, and to see what has arrived. */
  readonly server: Peer
  /**
   * Starts the peer of a device, which has an outbox and cached copies like a page with a ticket.
   * `cutNetwork(true)` takes it offline.
   *
   * @example const ada = await testing.device({ grants: [{ prefix: 'notes', read: true, write: true }] })
   */
  device(options?: TestDeviceOptions): Promise<Peer>
  /**
   * Gives a device a new ticket with these grants, as your login route would after a change of the
   * user's rights. It also works offline.
   *
   * @example await testing.setGrants(peer, [{ prefix: 'notes', read: true }])
   */
  setGrants(device: Peer, grants: readonly TicketGrant[]): Promise<void>
  /**
   * Stops all its peers, without waiting for an action that is running. Their data is gone then.
   *
   * @example await testing.stop()
   */
  stop(): Promise<void>
}

const cluster = 'test'
/**
 * Few partitions make a quick start. The timeout is long because no message is ever lost here, so a
 * shorter one would only fail tests on a busy machine.
 */
const peerOptions = { storage: 'memory', partitions: 64, timeoutMs: 60_000 } as const
/** How long a peer's `stop` waits for its *bindings*: the app's running work, such as an action. */
const bindingsMsMax = 2000
const everything: readonly TicketGrant[] = [{ prefix: [], read: true, write: true }]

/**
 * Starts a cluster inside this process, for one test. It works under Node.js, in jsdom and in a
 * browser.
 *
 * It has one `server`, and `device()` starts the peer of a user, which `PeerProvider` gives to an
 * unchanged app. `device({ grants })` limits what that user may do, and `setGrants` changes it.
 *
 * @example const { server } = await testCluster()
 */
export async function testCluster(): Promise<TestCluster> {
  const platform = memoryPlatform()
  const authority = ed25519Identity(platform.random.bytes(32))
  const ticketOf = (terms: Omit<TicketOptions, 'cluster'>): string =>
    issuedTicket(authority, { cluster, ...terms }, Date.now(), isKeyId)
  const starts: Promise<EngineLink>[] = []
  let isStopped = false
  const start = async (options: Partial<PeerOptions>): Promise<Peer> => {
    if (isStopped)
      throw new StoreError(
        'ERR_CLOSED',
        'This test cluster has been stopped. Start one for each test.'
      )
    const all = { cluster, authority: authority.peerId, ...peerOptions, ...options }
    const starting = startPeer(platform, all)
    starts.push(starting)
    return new TestPeer(await starting)
  }
  const server = await start({
    weight: 4,
    durable: true,
    ticket: ({ peerId }) => ticketOf({ peerId, role: 'operator' })
  })
  const logins = new Map<Peer, { grants: readonly TicketGrant[] }>()
  // A peer treats a ticket function that throws as a server that is down, and retries. So the
  // grants are tried here first, and a mistake in them fails the test's own call.
  const checked = (grants: readonly TicketGrant[]): readonly TicketGrant[] => {
    ticketOf({ peerId: server.peerId, grants })
    return structuredClone(grants)
  }
  return {
    server,
    device: async options => {
      new OptionReader('device options', options, ['grants', 'grantsOf', 'user']).finish()
      const ofActions = (peerId: string): readonly TicketGrant[] =>
        options?.user === undefined ? [] : grantsOfSender(senderOf(options.user, peerId))
      checked(ofActions(server.peerId))
      const login = { grants: checked(options?.grants ?? everything) }
      const device = await start({
        join: memoryAddress(server.peerId as PeerId),
        ticket: async ({ peerId }) => {
          const further = (await options?.grantsOf?.()) ?? []
          return ticketOf({ peerId, grants: [...login.grants, ...further, ...ofActions(peerId)] })
        }
      })
      logins.set(device, login)
      return device
    },
    setGrants: async (device, grants) => {
      const login = logins.get(device)
      if (login === undefined)
        throw new StoreError(
          'ERR_OPTIONS',
          'setGrants needs a peer that device() of this test cluster has started.'
        )
      login.grants = checked(grants)
      await device.renewTicket()
    },
    stop: async () => {
      isStopped = true
      // This stops each engine link directly, and not by `peer.stop()`, which would wait for
      // running actions. Their results would be lost with the data anyway. A start that has failed
      // has no engine, and has already told its caller.
      const stop = async (starting: Promise<EngineLink>): Promise<void> =>
        (await starting.catch(() => undefined))?.stop()
      // The devices go first, so that none of them sees its server fail.
      await Promise.all(starts.slice(1).map(stop))
      await Promise.all(starts.slice(0, 1).map(stop))
    }
  }
}

/**
 * A peer whose stop is cut short. A normal stop waits up to `timeoutMs` for a running action, which
 * is a minute here, and too long for a test. It also discards unsent writes, since tests often end
 * offline.
 */
class TestPeer extends PublicPeer {
  readonly #link: EngineLink

  constructor(link: EngineLink) {
    super(link, loadReunion)
    this.#link = link
  }

  override stop(options?: StopOptions): Promise<void> {
    // After `bindingsMsMax`, the engine is stopped directly. A failure of that is ignored here,
    // because `super.stop()` reports it.
    const cutOff = (): void => void this.#link.stop().catch(() => undefined)
    return super
      .stop({ discard: true, ...options })
      .finally(this.#link.clock.schedule(bindingsMsMax, cutOff))
  }
}

function memoryPlatform(): PeerPlatform {
  const hub = memoryHub()
  return {
    defaults: {
      weight: 0,
      durable: false,
      relay: false,
      listen: [],
      listenLocally: [],
      storageBytesMax: undefined
    },
    clock: systemClock(),
    random: systemRandom(),
    loadMemberCode: async () => memberCodeWith(replicaPolicy),
    outboxPolicy,
    inspector: ringPeer => new Inspector(ringPeer),
    verifier: ed25519Verifier,
    identity: ed25519Identity,
    storage: () => memoryStorage(),
    network: ({ peerId, join }) => hub.network({ peerId, join }),
    clusterKey,
    isLocal: () => true,
    checkAddress: () => undefined,
    onGoodbye: () => () => undefined
  }
}

/**
 * One run of a simulated peer, from its start to its end: the store's own peer, on a platform whose
 * clock, disk and network are simulated.
 *
 * Everything that reaches the peer goes through {@link PeerRun.input}, which usually delivers it at
 * once. While the peer is paused, the input waits. After the run has ended, it is dropped, and
 * nothing that the peer's code still does has any effect, as if the process were gone.
 *
 * The peer is a state machine that emits *effects*, such as a message to send or an event to
 * report. The `Inspection` hooks see each effect before it is performed, which is how the
 * simulation watches the peer, and crashes it in the middle of a step. They also give `ringPeer`,
 * the protocol's state, which the checks read.
 */
import { outboxPolicy } from '../../app/policy/outbox-policy.ts'
import { replicaPolicy } from '../../app/policy/replica-policy.ts'
import { Writer } from '../../dynamo/core/bytes/codec.ts'
import type { PeerId } from '../../dynamo/core/identifiers.ts'
import type { Prng } from '../../dynamo/core/prng.ts'
import type { Clock } from '../../dynamo/ports/clock.ts'
import type { ConnectionInfo, NetworkHandlers } from '../../dynamo/ports/network.ts'
import type { Storage } from '../../dynamo/ports/storage.ts'
import type { Effect, PutOutcome } from '../../dynamo/protocol/machine/effect.ts'
import type { Message } from '../../dynamo/protocol/wire/messages.ts'
import { Inspector } from '../../dynamo/protocol/inspection/inspector.ts'
import { memberCodeWith, type PeerPlatform } from '../../store/peer/service/member-code.ts'
import type { RingPeer } from '../../dynamo/protocol/ring-peer.ts'
import { protocolVersions } from '../../dynamo/protocol/wire/versions.ts'
import type { PeerOptions } from '../../store/api/options.ts'
import type { Peer } from '../../store/api/peer.ts'
import { assert } from '../../dynamo/core/errors.ts'
import type { RemoteMailbox } from '../../dynamo/ports/mailbox.ts'
import { Mailboxes } from '../../store/mailbox/member/mailboxes.ts'
import { loadReunion } from '../../store/peer/collections/reunion.ts'
import { PublicPeer } from '../../store/peer/peer.ts'
import { startPeer } from '../../store/peer/service/start.ts'
import type { Inspection, JoiningNetwork } from '../../store/engine/runtime/platform.ts'
import { simulatedSigner } from './simulated-identity.ts'
import type { Endpoint } from './simulated-network.ts'
import { simulatedInFlightMax, type SimulatedPeerDependencies } from './peer-dependencies.ts'
import { replicasOption } from '../../dynamo/core/ring/full-replication.ts'

/** The simulated peer that a run belongs to, with its fault hooks. */
export interface RunHost extends Endpoint {
  readonly parts: SimulatedPeerDependencies
  readonly clock: Omit<Clock, 'schedule'>
  /** Peers to join by. */
  entrances(): readonly PeerId[]
  readonly isPaused: boolean
  /** Calls `act` after `delayMs` on the peer's own clock. Returns a function that cancels it. */
  startTimer(delayMs: number, act: () => void): () => void
  /** Called before each effect; `false` if the peer crashed instead. */
  survives(): boolean
}

/** Limit on write outcomes that callers have not collected. */
const outcomesMax = 10_000

export class PeerRun {
  readonly #host: RunHost
  readonly #random: Prng
  /** What reached the peer while it was paused. */
  readonly #deferred: (() => void)[] = []
  readonly #out = new Writer()
  /** Called when the run ends. */
  readonly #onEnd = new Set<() => void>()
  /**
   * The protocol's outcomes of each put, by request id, the latest last. A request can have
   * several, because another attempt may end before the caller has collected the first outcome.
   */
  readonly #outcomes = new Map<string, PutOutcome[]>()
  /** The message of the latest `send` effect, whose frame the network encodes next. */
  #sending: Message | undefined
  readonly startedAtMs: number
  ringPeer: RingPeer | undefined
  handlers: NetworkHandlers | undefined
  isStarting = true
  isAskedToLeave = false
  isOver = false
  /**
   * The peer as its users have it. Rejects when it could not start. It is `undefined` for a
   * simulated browser with tabs, where each tab has a `Peer` of its own.
   */
  readonly created: Promise<Peer | undefined>

  constructor(host: RunHost, random: Prng) {
    this.#host = host
    this.#random = random
    this.startedAtMs = host.parts.time.nowMs
    this.created = this.#create().finally(() => {
      this.isStarting = false
    })
  }

  /** Delivers an input to the peer: at once, or when its pause is over, and always in order. */
  input(act: () => void): void {
    if (this.isOver) return
    if (this.#host.isPaused || this.#deferred.length > 0) this.#deferred.push(act)
    else act()
  }

  /** Delivers the inputs deferred during a pause, in order. */
  catchUp(): void {
    for (const act of this.#deferred.splice(0)) if (!this.isOver) act()
  }

  /** Ends the run, as if the process were gone. */
  end(): void {
    this.isOver = true
    for (const ended of this.#onEnd) ended()
    this.#onEnd.clear()
  }

  /** Calls the peer as soon as it has started; `undefined` when it ends before it answers. */
  call<Answer>(ask: (peer: Peer) => Promise<Answer>): Promise<Answer | undefined> {
    return new Promise((resolve, reject) => {
      const ended = (): void => resolve(undefined)
      this.#onEnd.add(ended)
      const answered = this.created.then(
        peer =>
          new Promise<Answer | undefined>((answer, failed) => {
            if (peer === undefined) answer(undefined)
            else this.input(() => void ask(peer).then(answer, failed))
          }),
        // The start failed. The peer will restart, and the caller must retry.
        () => undefined
      )
      answered.then(resolve, reject).finally(() => this.#onEnd.delete(ended))
    })
  }

  /** Removes and returns the protocol's outcome of a write. */
  outcomeOf(request: string): PutOutcome | undefined {
    const outcomes = this.#outcomes.get(request)
    const outcome = outcomes?.pop()
    if (outcomes?.length === 0) this.#outcomes.delete(request)
    return outcome
  }

  async #create(): Promise<Peer | undefined> {
    if (this.#host.parts.profile.hasTabs === true) return undefined
    return new PublicPeer(await startPeer(this.platform(), this.options()), loadReunion)
  }

  /** What the peer is started with. */
  options(): PeerOptions {
    const { profile, configuration, evictAfterMs, tombstoneGraceMs } = this.#host.parts
    const { weight = 1, durable = true, zone, keysMax, settleMs, keptBytesMax } = profile
    return {
      ...configuration,
      replicas: replicasOption(configuration.replicas),
      ...profile.entry,
      ...profile.quorums,
      ...profile.mailboxes?.options,
      storage: this.#storage(),
      join: this.#host.entrances(),
      // The faults are the simulation's own, so their warnings tell nobody anything.
      logger: { debug: () => undefined, info: () => undefined, warn: () => undefined },
      weight,
      durable,
      evictAfterMs,
      tombstoneGraceMs,
      ...(settleMs === undefined ? {} : { settleMs }),
      ...(keptBytesMax === undefined ? {} : { keptBytesMax }),
      ...(zone === undefined ? {} : { zone }),
      ...(keysMax === undefined ? {} : { keysMax })
    }
  }

  platform(): PeerPlatform {
    const { peer, neighboursMax, partBytesMax, shared } = this.#host.parts
    const { clock } = this.#host
    return {
      defaults: {
        weight: 1,
        durable: true,
        relay: false,
        listen: [],
        listenLocally: [],
        storageBytesMax: undefined,
        inFlightMax: simulatedInFlightMax,
        ...(neighboursMax === undefined ? {} : { neighboursMax }),
        ...(partBytesMax === undefined ? {} : { partBytesMax })
      },
      clock: {
        monotonicMs: () => clock.monotonicMs(),
        wallMs: () => clock.wallMs(),
        schedule: (delayMs, wake) => this.#host.startTimer(delayMs, () => this.input(wake))
      },
      random: { bytes: length => Uint8Array.from({ length }, () => this.#random.below(256)) },
      verifier: shared.verifier,
      identity: () => simulatedSigner(peer),
      storage: () => this.#storage(),
      network: () => this.#network(),
      loadMemberCode: async () => ({
        ...memberCodeWith(replicaPolicy),
        startMailboxes: (run, handover) =>
          new Mailboxes(run, { connect: (relay, id) => this.mailbox(relay, id) }, handover)
      }),
      outboxPolicy,
      clusterKey: async secret => simulatedSigner(`key${secret}` as PeerId),
      inspector: ringPeer =>
        this.#host.parts.profile.durable === false ? undefined : new Inspector(ringPeer),
      isLocal: () => true,
      checkAddress: () => undefined,
      onGoodbye: () => () => undefined,
      inspection: this.#inspection()
    }
  }

  /** The hooks by which the simulation watches the peer, lowers its limits, and crashes it. */
  #inspection(): Inspection {
    const { peer, shared, observer } = this.#host.parts
    return {
      ringOf: shared.ringOf,
      recordOf: shared.recordOf,
      readMessage: shared.messageOf,
      hides: this.#host.parts.hides,
      starts: ringPeer => {
        this.ringPeer = ringPeer
        const { olderPeers } = this.#host.parts
        const { wireVersions } = ringPeer
        const agree = wireVersions.set.bind(wireVersions)
        wireVersions.set = (other, version) =>
          agree(
            other,
            olderPeers.has(peer) || olderPeers.has(other) ? protocolVersions.min : version
          )
        ringPeer.heldSiblingsMax =
          this.#host.parts.profile.heldSiblingsMax ?? ringPeer.heldSiblingsMax
        if (ringPeer.member === undefined) return
        ringPeer.hints.bytesMax = this.#host.parts.profile.hintBytesMax ?? ringPeer.hints.bytesMax
        ringPeer.graves.bytesMax =
          this.#host.parts.profile.gravesBytesMax ?? ringPeer.graves.bytesMax
      },
      performs: effect => !this.isOver && this.#host.survives() && this.#observeEffect(effect),
      threw: error => observer.threw(peer, error)
    }
  }

  /** Tells the observer of an effect. Returns false if the peer must not perform that effect. */
  #observeEffect(effect: Effect): boolean {
    const { peer, observer, withholds } = this.#host.parts
    if (effect.kind === 'report') observer.reported(peer, effect.event)
    else if (effect.kind === 'settle' && effect.outcome.kind === 'put') {
      if (this.#outcomes.size >= outcomesMax) this.#outcomes.clear()
      this.#outcomes.set(effect.outcome.request, [
        ...(this.#outcomes.get(effect.outcome.request) ?? []),
        effect.outcome
      ])
    } else if (effect.kind === 'send') {
      observer.sent(peer, effect.to, effect.message, effect.lane)
      this.#sending = effect.message
      return !withholds(effect)
    }
    return !this.isOver
  }

  /** The disk, wrapped so that a run cannot use it after it has ended. */
  #storage(): Storage {
    const { storage } = this.#host.parts
    const unlessOver = <Answer>(ask: () => Promise<Answer>): Promise<Answer> =>
      this.isOver ? new Promise(() => undefined) : ask()
    return {
      open: () => storage.open(),
      close: () => storage.close(),
      read: keys => unlessOver(() => storage.read(keys)),
      write: batch => unlessOver(() => storage.write(batch)),
      scan: range => storage.scan(range),
      mayBeCopy: () => storage.mayBeCopy(),
      status: () => storage.status()
    }
  }

  /**
   * A relay's mailbox, as this run reaches it. A request that is under way when the run ends still
   * reaches the relay, but gets no answer.
   */
  mailbox(relay: string, mailboxId: string): RemoteMailbox {
    const { peer, profile } = this.#host.parts
    assert(profile.mailboxes !== undefined, 'a peer without simulated relays has a mailbox')
    const port = profile.mailboxes.connect(peer, relay, mailboxId)
    // Makes a request that the signal can abort, and delivers its outcome through `input`.
    const viaInput = <Answer>(
      signal: AbortSignal | undefined,
      ask: () => Promise<Answer>
    ): Promise<Answer> =>
      new Promise(resolve => {
        if (this.isOver) return
        signal?.throwIfAborted()
        const aborted = Promise.withResolvers<never>()
        const abort = (): void => aborted.reject(signal?.reason)
        signal?.addEventListener('abort', abort)
        const answer = Promise.race([ask(), aborted.promise])
        const deliver = (): void => {
          signal?.removeEventListener('abort', abort)
          this.input(() => resolve(answer))
        }
        answer.then(deliver, deliver)
      })
    return {
      ...port,
      list: (knownDigest, signal) => viaInput(signal, () => port.list(knownDigest)),
      wait: (knownDigest, signal) => viaInput(signal, () => port.wait(knownDigest, signal)),
      read: (name, signal, resume) => {
        const progressed = (bytes: Uint8Array): void =>
          this.input(() => signal?.aborted === true || resume?.progressed(bytes))
        return viaInput(signal, () => port.read(name, signal, resume && { ...resume, progressed }))
      },
      append: (segment, signal) => viaInput(signal, () => port.append(segment, signal)),
      openSocket: listener => {
        const socket = port.openSocket({
          received: text =>
            this.isOver ? socket.close() : this.input(() => listener.received(text)),
          closed: () => this.input(() => listener.closed())
        })
        return { ...socket, send: text => (this.isOver ? undefined : socket.send(text)) }
      }
    }
  }

  #network(): JoiningNetwork {
    const { peer, network, observer } = this.#host.parts
    // The network keeps dialling the peers that this one *wants*. Those always include its
    // entrances, the peers that it joins by, unless one is a *distant* member, which is dialled
    // only on demand.
    const wantWithEntrances = (peers: readonly { readonly peer: PeerId }[]): void => {
      const entrances = this.#host
        .entrances()
        .filter(entrance => this.ringPeer?.neighbourhood.isDistant(entrance) !== true)
      network.want(peer, [...peers.map(wanted => wanted.peer), ...entrances])
    }
    // If an earlier run has taken the peer offline, as by `cutNetwork`, that ends with the restart.
    network.cutItself(peer, false)
    return {
      peerId: peer,
      start: async handlers => {
        if (this.isOver) return
        this.handlers = handlers
        network.attach(this.#host)
      },
      stop: async () => {
        // `true` says goodbye, so that the other peers notice the stop at once.
        if (!this.isOver) network.detach(peer, true)
      },
      send: (to, _lane, encode) => {
        this.#out.reset()
        encode(this.#out)
        const frame = this.#out.finish()
        if (this.#sending !== undefined) observer.framed(peer, this.#sending, frame.length)
        return network.send(peer, to, frame)
      },
      publish: bytes => network.publish(peer, bytes),
      want: wantWithEntrances,
      disconnect: other => this.#host.parts.time.after(0, () => network.reset(peer, other)),
      connections: () => network.connectionsOf(peer).map(connectionTo),
      addresses: () => [],
      cut: isCut => network.cutItself(peer, isCut),
      goodbye: () => undefined,
      join: () => undefined
    }
  }
}

function connectionTo(peer: PeerId): ConnectionInfo {
  return { peer, transport: 'memory', relayed: false, address: peer }
}

/**
 * Moves a client away from a slow *gateway*, the server that forwards its messages
 * (`forwarding-network.ts`). Behind a slow gateway all puts are slow, whichever owner coordinates
 * them. But puts are also slow on a slow phone, or in a ring that spans continents. Only a
 * comparison tells these cases apart, so in a *trial* the client pings a second server, the
 * *rival*, beside its gateway.
 *
 * A change of gateway ends the client's virtual connections to the members behind it. An open put
 * would lose its coordinator, and be sent to a second one. So the comparison begins only when the
 * open puts have ended, and new puts wait until it is over.
 *
 * The steps are: count slow puts, ping the gateway (`#examine`), hold new puts, and race a ping of
 * the gateway against one of the rival (`#compare`).
 */
import { backoffMs } from '../../../../dynamo/core/backoff.ts'
import type { PeerId } from '../../../../dynamo/core/identifiers.ts'
import type { ForwardingDependencies } from './role.ts'

/** A trial begins after `count` puts that have each taken `ms` or longer. */
const slowPuts = { count: 3, ms: 250 } as const
/** A smaller difference between two round trips is noise. */
const noiseMs = 50
const trialMsMax = 3000
const pollMs = 10
/**
 * The backoff between comparisons. Each costs a server a handshake, and the ring may be slow
 * because it is overloaded.
 */
const comparisonBackoff = { firstMs: 30_000, longestMs: 600_000 } as const

export interface Gateways {
  readonly reachable: readonly PeerId[]
  /** Returns a second server to compare the gateway with, and dials it if need be. */
  callRival(): PeerId | undefined
  dismissRival(): void
}

export class GatewayTrial {
  readonly #dependencies: ForwardingDependencies
  readonly #gateways: Gateways
  #slowPuts = 0
  #comparisons = 0
  #nextTrialAtMs = 0
  /**
   * Cancels the timers of the trial that is under way. Each trial has a new array, by whose
   * identity `#ping` recognises and ignores a late answer from an earlier trial.
   */
  #trialTimers: (() => void)[] | undefined

  constructor(dependencies: ForwardingDependencies, gateways: Gateways) {
    this.#dependencies = dependencies
    this.#gateways = gateways
  }

  /**
   * Counts a finished put, and begins a trial after enough slow ones. It is called within a step of
   * the protocol.
   */
  putTook(putMs: number): void {
    if (putMs < slowPuts.ms) return
    this.#slowPuts += 1
    if (this.#slowPuts < slowPuts.count) return
    const nowMs = this.#dependencies.clock.monotonicMs()
    const [gateway] = this.#gateways.reachable
    if (gateway === undefined || nowMs < this.#nextTrialAtMs) return
    // After a long time without trouble, the backoff begins again.
    if (nowMs > this.#nextTrialAtMs + comparisonBackoff.longestMs) this.#comparisons = 0
    this.#slowPuts = 0
    this.#nextTrialAtMs = nowMs + 2 * trialMsMax
    this.#trialTimers = []
    this.#after(trialMsMax, () => this.#end())
    this.#after(0, () => this.#examine(gateway, putMs))
  }

  stop(): void {
    for (const cancel of this.#trialTimers ?? []) cancel()
    this.#trialTimers = undefined
  }

  /**
   * Pings the gateway, and goes on to the comparison only if the gateway may be at fault. A ping
   * goes from the client to the gateway and back. A put goes on from there to an owner and back, so
   * it crosses the client's link as often as a ping does, and the gateway's link twice as often.
   * Say that a put has taken 1,000 ms:
   *
   * - The ping takes over 700 ms. The client's own link is slow, and another server would not help.
   * - The ping takes under 200 ms. The gateway is quick, so the time is lost elsewhere in the ring.
   * - The ping is in between. The gateway's link may be slow, so a rival is worth trying.
   */
  #examine(gateway: PeerId, putMs: number): void {
    const { handlers, ringPeer } = this.#dependencies
    this.#ping(gateway, pingMs => {
      const hasRival = ringPeer.view.present.some(
        peer => peer !== gateway && ringPeer.isDurable(peer)
      )
      const isRingSlow = pingMs < Math.max(noiseMs, putMs / 5)
      const isOwnNetworkSlow = pingMs > putMs * 0.7
      if (!hasRival || isRingSlow || isOwnNetworkSlow) return this.#end()
      this.#nextTrialAtMs += backoffMs(++this.#comparisons, comparisonBackoff)
      const open = [...ringPeer.puts.values()]
      handlers.step(() => ringPeer.holdPuts(true))
      this.#when(
        () => open.every(({ request }) => request?.isUnderWay !== true),
        () => this.#compare(gateway)
      )
    })
  }

  /** Races the gateway against a rival, and disconnects from the gateway if it clearly loses. */
  #compare(gateway: PeerId): void {
    const { network, handlers, ringPeer } = this.#dependencies
    const rival = this.#gateways.callRival()
    if (rival === undefined) return this.#end()
    const move = (): void => {
      handlers.step(() => {
        ringPeer.io.count('gateway.moved')
        // The coordinators' measured times include the old gateway's delay, so they are dropped.
        ringPeer.health.forget()
      })
      network.disconnect(gateway)
      this.#when(
        () => !this.#gateways.reachable.includes(gateway),
        () => this.#end()
      )
    }
    this.#when(
      () => this.#gateways.reachable.includes(rival),
      () => {
        // The two pings race. When the rival has answered, the gateway gets as long again, plus the
        // noise. The client moves only if the gateway has not answered by then.
        this.#ping(gateway, () => this.#end())
        this.#ping(rival, rivalMs => this.#after(rivalMs + noiseMs, move))
      }
    )
  }

  #end(): void {
    const { handlers, ringPeer } = this.#dependencies
    this.stop()
    this.#gateways.dismissRival()
    handlers.step(() => ringPeer.holdPuts(false))
  }

  #ping(peer: PeerId, then: (tookMs: number) => void): void {
    const { handlers, ringPeer } = this.#dependencies
    const trial = this.#trialTimers
    handlers.step(() =>
      ringPeer.detector.measure(peer, tookMs => {
        const isSameTrial = this.#trialTimers === trial
        if (isSameTrial) this.#after(0, () => then(tookMs))
      })
    )
  }

  #when(isMet: () => boolean, then: () => void): void {
    if (isMet()) then()
    else this.#after(pollMs, () => this.#when(isMet, then))
  }

  #after(ms: number, then: () => void): void {
    this.#trialTimers?.push(this.#dependencies.clock.schedule(ms, then))
  }
}

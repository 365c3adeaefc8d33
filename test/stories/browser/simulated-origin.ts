/**
 * Simulates the BroadcastChannels and Web Locks that the tabs of one browser share, under virtual
 * time. Like the real ones, they keep the order of each sender. Each message or lock takes a moment
 * to reach a tab, and a halted tab gets it only when it runs again.
 */
import type { Prng } from '../../../src/dynamo/core/prng.ts'
import type { Channel, IfHeld, LockRequest, Origin } from '../../../src/dynamo/ports/origin.ts'
import type { VirtualTime } from '../../../src/simulation/cluster/virtual-time.ts'

/** A tab, as the browser knows it. */
export interface Recipient {
  readonly isOver: boolean
  /** Chromium drops the messages for a page that is paused in a debugger. */
  readonly isInDebugger?: boolean
  input(act: () => void): void
}

interface OpenChannel {
  readonly tab: Recipient
  readonly name: string
  readonly receive: (message: unknown) => void
}

interface LockClaim {
  readonly tab: Recipient
  readonly name: string
  granted(): void
  stolen(): void
}

/** The longest time that a message or a lock takes from one tab to another. */
const latencyMsMax = 4

export class SimulatedOrigin {
  readonly #time: VirtualTime
  readonly #random: Prng
  readonly #channels = new Set<OpenChannel>()
  /** The first claim of each name holds the lock, and the others wait. */
  #claims: readonly LockClaim[] = []
  /** When the last thing that each tab has sent arrives. */
  readonly #arrivalsMs = new Map<Recipient, number>()

  constructor(time: VirtualTime, random: Prng) {
    this.#time = time
    this.#random = random
  }

  /** The port for one tab. */
  of(tab: Recipient): Origin {
    return {
      openChannel: (name, receive) =>
        this.#open({ tab, name, receive: receive as OpenChannel['receive'] }),
      requestLock: (name, ifHeld, hold) => this.#request(tab, name, ifHeld, hold)
    }
  }

  /** Call when the tab is gone. What it has sent still arrives. */
  remove(tab: Recipient): void {
    for (const channel of this.#channels) if (channel.tab === tab) this.#channels.delete(channel)
    this.#send(tab, () => {
      for (const claim of this.#claims) if (claim.tab === tab) this.#release(claim)
    })
  }

  #open(channel: OpenChannel): Channel<unknown> {
    if (!channel.tab.isOver) this.#channels.add(channel)
    const deliver = (message: unknown): void => {
      for (const other of this.#channels) {
        if (other === channel || other.name !== channel.name) continue
        if (other.tab.isInDebugger === true) continue
        other.tab.input(() => {
          if (this.#channels.has(other)) other.receive(structuredClone(message))
        })
      }
    }
    return {
      post: message => {
        if (!this.#channels.has(channel)) return
        const copy = structuredClone(message)
        this.#send(channel.tab, () => deliver(copy))
      },
      close: () => void this.#channels.delete(channel)
    }
  }

  #request(
    tab: Recipient,
    name: string,
    ifHeld: IfHeld,
    hold: Parameters<Origin['requestLock']>[2]
  ): LockRequest {
    const { promise: ended, resolve, reject } = Promise.withResolvers<void>()
    let stage: 'waiting' | 'answered' | 'withdrawn' = 'waiting'
    const release = (): void => this.#send(tab, () => this.#release(claim))
    const answer = async (isGranted: boolean): Promise<void> => {
      if (stage === 'withdrawn') return
      stage = 'answered'
      try {
        await hold(isGranted)
        resolve()
      } finally {
        release()
      }
    }
    const claim: LockClaim = {
      tab,
      name,
      granted: () => tab.input(() => void answer(true).catch(reject)),
      stolen: () => tab.input(() => reject(new Error('The lock was stolen.')))
    }
    const ask = (): void => {
      const holder = this.#holderOf(name)
      if (holder !== undefined && ifHeld === 'give up')
        return tab.input(() => void answer(false).catch(reject))
      if (ifHeld === 'steal') {
        this.#claims = [claim, ...this.#claims.filter(other => other !== holder)]
        holder?.stolen()
      } else this.#claims = [...this.#claims, claim]
      if (this.#holderOf(name) === claim) claim.granted()
    }
    if (!tab.isOver) this.#send(tab, ask)
    const withdraw = (): void => {
      if (stage !== 'waiting' || ifHeld !== 'wait') return
      stage = 'withdrawn'
      release()
      reject(new Error('The request for the lock was withdrawn.'))
    }
    return { ended, withdraw }
  }

  #holderOf(name: string): LockClaim | undefined {
    return this.#claims.find(claim => claim.name === name)
  }

  #release(claim: LockClaim): void {
    const wasHeld = this.#holderOf(claim.name) === claim
    this.#claims = this.#claims.filter(other => other !== claim)
    if (wasHeld) this.#holderOf(claim.name)?.granted()
  }

  #send(from: Recipient, arrive: () => void): void {
    const { nowMs } = this.#time
    // A little later than the one before it, so that rounding cannot change their order.
    const atMs = Math.max(
      nowMs + this.#random.fraction() * latencyMsMax,
      (this.#arrivalsMs.get(from) ?? 0) + 0.001
    )
    this.#arrivalsMs.set(from, atMs)
    this.#time.after(atMs - nowMs, arrive)
  }
}

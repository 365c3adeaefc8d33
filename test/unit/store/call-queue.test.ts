import { describe, expect, test } from 'vitest'
import { callsAtOnceMin } from '../../../src/dynamo/core/limits.ts'
import { CallQueue, type QueueEntry } from '../../../src/store/engine/driver/call-queue.ts'
import { virtualClock } from '../../setup/virtual-clock.ts'

/** A queue whose calls note when they begin, and end when they are told to. */
class Callers {
  readonly clock = virtualClock()
  readonly queue = new CallQueue(this.clock)
  readonly begun: string[] = []
  readonly refused: string[] = []
  readonly #entries = new Map<string, QueueEntry>()

  call(name: string, { timeoutMs = 5000, bytes = 0 } = {}): void {
    const begin = (): void => void this.begun.push(name)
    const entry = this.queue.entry({
      kind: 'write',
      bytes,
      timeoutMs,
      begin,
      refuse: () => this.refused.push(name)
    })
    this.#entries.set(name, entry)
    this.queue.join(entry)
  }

  flood(count: number, options?: { readonly timeoutMs?: number; readonly bytes?: number }): void {
    for (let index = 0; index < count; index++) this.call(`flood ${index}`, options)
  }

  end(name: string | undefined): void {
    const entry = this.#entries.get(name ?? '')
    if (entry !== undefined) this.queue.leave(entry, true)
  }

  /** Serves `count` calls, one after the other, each `tookMs` after it began. */
  async serve(count: number, tookMs: number): Promise<void> {
    for (let served = 0; served < count; served++) {
      const open = this.begun.length
      await this.clock.advance(tookMs)
      for (const name of this.begun.splice(0, open)) this.end(name)
    }
  }
}

describe('calls that wait for their turn', () => {
  test('a single call in a flood is among the next two', () => {
    const callers = new Callers()
    callers.flood(1000)
    const before = callers.begun.length
    callers.call('single')
    callers.end('flood 0')
    callers.end('flood 1')
    expect(callers.begun.slice(before)).toContain('single')
    expect(callers.begun.slice(before)).toContain(`flood ${before}`)
  })

  test('concurrency falls while calls are slow, and rises while they are fast', async () => {
    const callers = new Callers()
    callers.flood(20_000, { timeoutMs: 600_000 })
    await callers.serve(5, 10)
    const quick = callers.queue.atOnce
    await callers.serve(20, 600)
    const slow = callers.queue.atOnce
    await callers.serve(100, 10)
    expect([slow, slow < quick, callers.queue.atOnce > slow]).toEqual([callsAtOnceMin, true, true])
  })

  test('calls that wait for unreachable peers release their slots', async () => {
    const callers = new Callers()
    callers.flood(200)
    const before = callers.begun.length
    await callers.clock.advance(1100)
    expect(callers.begun.length).toBe(Math.min(before * 2, 200))
  })

  test('a call that cannot be served in time is refused before it starts', async () => {
    const callers = new Callers()
    callers.flood(100, { timeoutMs: 500 })
    const before = callers.begun.length
    await callers.clock.advance(600)
    expect([callers.begun.length, callers.refused.length]).toEqual([before, 100 - before])
  })

  test('a few large writes count as much as many small ones', () => {
    const callers = new Callers()
    callers.flood(50, { bytes: 1024 * 1024 })
    expect(callers.begun.length).toBeLessThan(3)
    expect(callers.queue.ensureCapacity(20 * 1024 * 1024)).toBe(true)
    expect(callers.refused[0]).toBe(`flood ${callers.begun.length}`)
  })
})

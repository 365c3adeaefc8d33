/**
 * A relay's real stores on a bucket in memory. A seed orders the bucket's calls, makes some fail or
 * take effect late, and kills the process in the middle of them.
 */
import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { StoreError } from '../../../../src/dynamo/core/errors.ts'
import type { Prng } from '../../../../src/dynamo/core/prng.ts'
import { AlbumStore } from '../../../../src/relay/albums/album-store.ts'
import { dayMs } from '../../../../src/relay/albums/limits.ts'
import { MailboxStore } from '../../../../src/relay/mailboxes/mailbox-store.ts'
import type { Bucket } from '../../../../src/store/support/bucket.ts'
import { settled } from '../../../setup/virtual-clock.ts'

export const graceDays = 30
/** The mailboxes count any change of the date as one day. No run changes it so often by itself. */
export const idleDaysMax = 60

export interface Process {
  readonly mailboxes: MailboxStore
  readonly albums: AlbumStore
  isDead: boolean
}

interface Call {
  readonly process: Process
  readonly act: () => void
  readonly fail: () => void
}

export class Site {
  readonly objects = new Map<string, Uint8Array>()
  readonly counts = { kills: 0, failures: 0, takeovers: 0 }
  wallMs = 20_000 * dayMs
  /** For each call to the bucket. */
  faultChance = 0
  process: Process
  readonly #random: Prng
  readonly #calls: Call[] = []
  /** Calls that have failed for their caller, and take effect all the same. */
  readonly #late: (() => void)[] = []
  #runs = 0

  constructor(random: Prng) {
    this.#random = random
    this.process = this.#start()
  }

  kill(): void {
    this.process.isDead = true
    this.counts.kills++
    this.process = this.#start()
  }

  /** Runs the tasks side by side, and then the late calls. */
  async run(...tasks: readonly Promise<unknown>[]): Promise<void> {
    let isDone = false
    const all = Promise.all(tasks)
    void Promise.allSettled(tasks).then(() => (isDone = true))
    all.catch(() => undefined)
    for (await settled(); this.#calls.length > 0; await settled()) this.#step()
    assert(isDone, 'STUCK: a request waits for ever')
    for (const act of this.#late.splice(0)) act()
    await all
  }

  #step(): void {
    const random = this.#random
    if (this.#late.length > 0 && random.below(16) === 0) this.#late.shift()?.()
    const [call] = this.#calls.splice(random.below(this.#calls.length), 1)
    const fault = random.fraction() < this.faultChance ? random.below(5) : undefined
    if (fault === 0) this.kill()
    if (fault === 1) {
      // The earlier process goes on with the requests that it has.
      this.counts.takeovers++
      this.process = this.#start()
    }
    if (call === undefined) return
    if (!call.process.isDead && (fault ?? 0) < 2) return call.act()
    this.counts.failures++
    call.fail()
    const effect = random.below(3)
    if (effect === 1) call.act()
    if (effect === 2) this.#late.push(call.act)
  }

  #start(): Process {
    const { objects } = this
    const call = <Result>(act: () => Result): Promise<Result> =>
      new Promise((resolve, reject) => {
        const fail = (): void => reject(new StoreError('ERR_IO', 'The bucket does not answer.'))
        if (process.isDead) fail()
        else this.#calls.push({ process, act: () => resolve(act()), fail })
      })
    const bucket: Bucket = {
      location: 'memory',
      create: (name, bytes) => call(() => !objects.has(name) && !!objects.set(name, bytes)),
      replace: (name, bytes) => call(() => void objects.set(name, bytes)),
      read: name => call(() => objects.get(name)),
      list: prefix => call(() => this.paths(prefix).map(name => ({ name, storedAtMs: 0 }))),
      delete: async names => {
        for (const name of names) await call(() => objects.delete(name))
      }
    }
    const clock = { wallMs: () => this.wallMs }
    const runId = String(++this.#runs)
    const mailboxes = new MailboxStore({ bucket, clock, runId, limits: { idleDaysMax } })
    const sha256 = (bytes: Uint8Array): Uint8Array => hash('sha256', bytes, 'buffer')
    const albums = new AlbumStore({ bucket, clock, mailboxes, sha256, limits: { graceDays } })
    const process: Process = { mailboxes, albums, isDead: false }
    return process
  }

  paths(prefix: string): string[] {
    return [...this.objects.keys()].filter(path => path.startsWith(prefix))
  }
}

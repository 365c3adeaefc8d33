/**
 * A bucket under virtual time, behind the real deadlines and retries. A request that has left still
 * takes effect when its machine is lost.
 */
import { StoreError } from '../../../../../src/dynamo/core/errors.ts'
import type { Prng } from '../../../../../src/dynamo/core/prng.ts'
import { SealedBucket } from '../../../../../src/store/backup/sealed-bucket.ts'
import type { Bucket } from '../../../../../src/store/support/bucket.ts'
import { BucketCalls, transientError } from '../../../../../src/store/support/bucket-calls.ts'
import type { Process } from '../../rules/stage.ts'
import type { Scene } from '../scene.ts'

const faultKinds = ['stall', 'reset', 'throttling', 'lost objects', 'ignored conditions'] as const
type FaultKind = (typeof faultKinds)[number]
/** Carries a request to the bucket, and its answer back. */
type Link = <Result>(act: () => Result) => Promise<Result>

/** The real cipher compresses on other threads, in real time. */
const plain = async (_name: string, bytes: Uint8Array): Promise<Uint8Array> => bytes.slice()

export class DayBucket {
  isAway = false
  /** False during the first start, for which the day has only a few seconds. */
  failsRequests = false
  /** A stream of its own, so that one more request changes no other draw of the day. */
  readonly random: Prng
  /** Each kind is on half of the days. */
  readonly faults: ReadonlySet<FaultKind>
  readonly #scene: Scene
  readonly #objects = new Map<string, { readonly bytes: Uint8Array; readonly storedAtMs: number }>()
  #throttledUntilMs = 0

  constructor(scene: Scene) {
    this.#scene = scene
    this.random = scene.random.fork('bucket')
    this.faults = new Set(faultKinds.filter(() => this.random.below(2) === 0))
    if (this.faults.has('ignored conditions')) scene.count('bucket: ignored conditions')
  }

  openFor(process: Process): SealedBucket {
    const calls = new BucketCalls(undefined, {
      ...process.environment,
      randomBytes: count => Uint8Array.from({ length: count }, () => this.random.below(256))
    })
    return this.open(act => calls.run(() => this.#request(process, act)))
  }

  /** Without a link, it answers at once and never fails. */
  open(ask: Link = async act => act()): SealedBucket {
    const objects = this.#objects
    const isFree = (name: string): boolean =>
      this.faults.has('ignored conditions') || !objects.has(name)
    const store = (name: string, bytes: Uint8Array): true => {
      objects.set(name, { bytes, storedAtMs: this.#scene.realm.clock.wallMs() })
      return true
    }
    const bucket: Bucket = {
      location: 's3://day',
      create: (name, bytes) => ask(() => isFree(name) && store(name, bytes)),
      replace: (name, bytes) => ask(() => void store(name, bytes)),
      read: name => ask(() => objects.get(name)?.bytes),
      list: prefix =>
        ask(() =>
          [...objects].flatMap(([name, { storedAtMs }]) =>
            name.startsWith(prefix) ? { name, storedAtMs } : []
          )
        ),
      delete: names =>
        ask(() => {
          for (const name of names) objects.delete(name)
        })
    }
    return new SealedBucket(bucket, { seal: plain, open: plain })
  }

  /** Loses all objects, or some of them. */
  loseObjects(): void {
    const oneIn = 1 + 3 * this.random.below(3)
    for (const name of this.#objects.keys())
      if (this.random.below(oneIn) === 0) this.#objects.delete(name)
    this.#happens('lost objects')
  }

  async #request<Result>(process: Process, act: () => Result): Promise<Result> {
    await this.#travel(process)
    const { nowMs } = this.#scene
    if (nowMs >= this.#throttledUntilMs + 3000 && this.#strikes('throttling'))
      this.#throttledUntilMs = nowMs + 1 + this.random.below(1000)
    if (nowMs < this.#throttledUntilMs) throw transientError('Slow down.', 'throttled')
    const result = act()
    await this.#travel(process)
    return result
  }

  async #travel({ isOver }: Process): Promise<void> {
    await new Promise<void>(resolve => {
      if (!isOver() && !this.#strikes('stall'))
        this.#scene.after(5 + this.random.below(40), resolve)
    })
    if (this.isAway) throw new StoreError('ERR_IO', 'The bucket does not answer.')
    if (this.#strikes('reset')) throw transientError('The connection is reset.', 'broken')
  }

  #strikes(kind: FaultKind): boolean {
    const strikes = this.failsRequests && this.faults.has(kind) && this.random.below(60) === 0
    if (strikes) this.#happens(kind)
    return strikes
  }

  #happens(kind: FaultKind): void {
    this.#scene.note('', `the bucket has a fault: ${kind}`)
    this.#scene.count(`bucket: ${kind}`)
  }
}

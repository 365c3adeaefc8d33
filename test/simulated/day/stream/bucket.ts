/** A bucket under virtual time. A request that has left still takes effect when its machine is lost. */
import { StoreError } from '../../../../src/core/errors.ts'
import { SealedBucket } from '../../../../src/store/stream/sealed-bucket.ts'
import type { Bucket } from '../../../../src/support/bucket.ts'
import type { Process } from '../../rules/stage.ts'
import type { Scene } from '../scene.ts'

/** The real cipher compresses on other threads, in real time. */
const plain = async (_name: string, bytes: Uint8Array): Promise<Uint8Array> => bytes.slice()

export class DayBucket {
  isAway = false
  readonly #scene: Scene
  readonly #objects = new Map<string, { readonly bytes: Uint8Array; readonly storedAtMs: number }>()

  constructor(scene: Scene) {
    this.#scene = scene
  }

  openFor(process: Process): SealedBucket {
    const objects = this.#objects
    const ask = <Result>(act: () => Result): Promise<Result> => this.#request(process, act)
    const store = (name: string, bytes: Uint8Array): true => {
      objects.set(name, { bytes, storedAtMs: this.#scene.realm.clock.wallMs() })
      return true
    }
    const bucket: Bucket = {
      location: 's3://day',
      create: (name, bytes) => ask(() => !objects.has(name) && store(name, bytes)),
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

  async #request<Result>({ isOver }: Process, act: () => Result): Promise<Result> {
    const scene = this.#scene
    const travel = async (): Promise<void> => {
      await new Promise<void>(
        resolve => isOver() || scene.after(5 + scene.random.below(40), resolve)
      )
      if (this.isAway) throw new StoreError('ERR_IO', 'The bucket does not answer.')
    }
    await travel()
    const result = act()
    await travel()
    return result
  }
}

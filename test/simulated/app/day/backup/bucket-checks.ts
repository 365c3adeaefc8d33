/** Two faults that outlast a request, each with its check: lost objects, and a machine that thaws. */
import { isStoreError } from '../../../../../src/dynamo/core/errors.ts'
import type { Clock } from '../../../../../src/dynamo/ports/clock.ts'
import type { Tip } from '../../../../../src/store/backup/lease.ts'
import { RestorePoint } from '../../../../../src/store/backup/restore-point.ts'
import { Sender } from '../../../../../src/store/backup/sender.ts'
import type { BackupStream } from '../../../../../src/store/backup/stream.ts'
import type { StreamTimes } from '../../../../../src/store/support/bucket.ts'
import { pause } from '../../../../../src/store/support/pause.ts'
import type { Scene } from '../scene.ts'
import type { DayBucket } from './bucket.ts'

const lookMs = 500
/** Four seconds until the next verification, and three stalls in a row. */
const unnoticedMsMax = 20_000

export class BucketChecks {
  /** True from a loss of objects until a restore would work again. */
  isDamaged = false
  readonly #scene: Scene
  readonly #bucket: DayBucket
  readonly #clock: Clock
  #frozenMachines = 0

  constructor(scene: Scene, bucket: DayBucket) {
    this.#scene = scene
    this.#bucket = bucket
    this.#clock = {
      monotonicMs: () => scene.nowMs,
      wallMs: () => scene.realm.clock.wallMs(),
      schedule: (delayMs, wake) => {
        let isCancelled = false
        scene.after(delayMs, () => isCancelled || wake())
        return () => void (isCancelled = true)
      }
    }
  }

  async keepLosingObjects(running: () => BackupStream | undefined): Promise<void> {
    const isOk = (): boolean => running()?.status().state === 'ok'
    while (this.#bucket.faults.has('lost objects')) {
      await pause(this.#clock, 2000 + this.#bucket.random.below(25_000))
      if (this.#scene.isEnding) return
      // A machine whose fence is deleted is stopped only by its next verification.
      if (!isOk() || this.#frozenMachines > 0) continue
      this.isDamaged = true
      this.#bucket.loseObjects()
      for (
        let okMs = 0;
        !(await this.#restores(running()?.tip));
        await pause(this.#clock, lookMs)
      ) {
        okMs = isOk() ? okMs + lookMs : 0
        if (okMs > unnoticedMsMax)
          return this.#scene.found('FALSE-OK', 'the backup says "ok", and cannot be restored')
      }
      this.#scene.count('bucket checked: whole after a loss')
      this.isDamaged = false
    }
  }

  async #restores(tip: Tip | undefined): Promise<boolean> {
    if (tip === undefined) return false
    const gaps: string[] = []
    try {
      const moment = await RestorePoint.read({
        sealed: this.#bucket.open(),
        gap: gap => gaps.push(gap)
      })
      for await (const _ of moment?.blocks() ?? []);
      return gaps.length === 0 && (moment?.ends[tip.id] ?? 0) >= tip.last
    } catch (error) {
      if (isStoreError(error)) return false
      throw error
    }
  }

  /**
   * The lost machine was only frozen, and its real sender goes on after its successor has started.
   * On a bucket without conditions, it may already have found the name of its next piece free.
   */
  async thaw(tip: Tip, times: StreamTimes, successorServes: Promise<void>): Promise<void> {
    const [scene, { random, faults }] = [this.#scene, this.#bucket]
    const thawed = successorServes.then(() => pause(this.#clock, random.below(4000)))
    const ignoresConditions = faults.has('ignored conditions')
    let requestsBefore = ignoresConditions ? random.below(2) : 0
    const sealed = this.#bucket.open(async act => {
      if (requestsBefore-- <= 0) await thawed
      return act()
    })
    sealed.ignoresConditions = ignoresConditions
    const sender: Sender = new Sender(
      {
        sealed,
        times,
        clock: this.#clock,
        takenOver: () => scene.count('bucket checked: a thawed machine stops'),
        sent: () => {
          scene.found('NOT-FENCED', 'a replaced machine goes on writing the backup')
          sender.abandon()
        },
        failed: error => scene.found('BROKE', String(error)),
        checkpoint: async () => {},
        overdue: () => {},
        dropped: () => {}
      },
      tip
    )
    this.#frozenMachines++
    await sender.ended
    this.#frozenMachines--
  }
}

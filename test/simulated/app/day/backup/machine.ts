/** An app on one machine: server and back end in one process, which starts as `startServer` does. */
import { replicaPolicy } from '../../../../../src/app/policy/replica-policy.ts'
import type { PeerId } from '../../../../../src/dynamo/core/identifiers.ts'
import { readBackup } from '../../../../../src/store/sync/device/backup-reader.ts'
import { endEarlierTickets } from '../../../../../src/store/peer/operations/earlier-tickets.ts'
import { runOf } from '../../../../../src/store/peer/service/direct-link.ts'
import { awaitLeaseExpiry } from '../../../../../src/store/backup/lease.ts'
import { RestorePoint } from '../../../../../src/store/backup/restore-point.ts'
import { writeCheckpoint } from '../../../../../src/store/backup/checkpoint.ts'
import { withRetryingReads } from '../../../../../src/store/backup/retrying-reads.ts'
import type { SealedBucket } from '../../../../../src/store/backup/sealed-bucket.ts'
import { BackupStream } from '../../../../../src/store/backup/stream.ts'
import { restoreBlocks } from '../../../../../src/store/backup/restore-blocks.ts'
import { streamTimesDefault } from '../../../../../src/store/support/bucket.ts'
import { markRestored } from '../../../../../src/store/support/restore-mark.ts'
import type { Process } from '../../rules/stage.ts'
import type { Scene } from '../scene.ts'
import { BucketChecks } from './bucket-checks.ts'
import { DayBucket } from './bucket.ts'

/** With the default, a new machine would wait for longer than the day lasts. */
const times = { ...streamTimesDefault, takeoverMs: 3000 }

export class Machine {
  readonly bucket: DayBucket
  id: PeerId
  readonly #scene: Scene
  readonly #checks: BucketChecks
  readonly #serve: (process: Process) => void
  #running: { readonly process: Process; readonly stream: BackupStream } | undefined
  #started = Promise.withResolvers<void>()
  /** Is set while the folder is empty, and is called when the stream has filled it. */
  #onRestored: (() => void) | undefined

  constructor(scene: Scene, serve: (process: Process) => void) {
    this.#scene = scene
    this.#serve = serve
    this.bucket = new DayBucket(scene)
    this.#checks = new BucketChecks(scene, this.bucket)
    scene.watch(this.#checks.keepLosingObjects(() => this.#running?.stream))
    this.id = this.#add()
  }

  /** The process, once it serves devices. */
  get process(): Process | undefined {
    return this.#running?.process
  }

  /** What the operator's monitor says. The promises hold only then. */
  get isBackedUp(): boolean {
    if (this.bucket.isAway || this.#checks.isDamaged) return false
    return this.#running?.stream.status().state === 'ok'
  }

  /** The process is killed, and starts again on its disk. */
  restart(): Promise<void> {
    this.#kill()
    this.#scene.stage.cluster.start(this.id)
    return this.#started.promise
  }

  /** The machine is lost with its disk. A new one has another peer id, and the old address. */
  async replace(onRestored: () => void): Promise<void> {
    const { cluster } = this.#scene.stage
    const tip = this.#running?.stream.tip
    this.#kill()
    if (tip !== undefined) this.#scene.watch(this.#checks.thaw(tip, times, this.#started.promise))
    cluster.departed.add(this.id)
    this.#onRestored = onRestored
    this.id = this.#add()
    await this.#started.promise
    for (const { peer } of cluster.running())
      if (peer !== this.id) cluster.network.want(peer, [this.id])
  }

  #kill(): void {
    this.#scene.stage.cluster.crash(this.id)
    this.#running?.stream.abandon()
    this.#running = undefined
    this.#started = Promise.withResolvers()
  }

  #add(): PeerId {
    const { stage } = this.#scene
    const id = stage.addBackEnd(process => this.#scene.watch(this.#start(process)), {})
    stage.cluster.tellOfRefusals(id, () => this.#running === undefined)
    return id
  }

  async #start(process: Process): Promise<void> {
    const { peer, name } = process
    const sealed = this.bucket.openFor(process)
    const waiting = {
      sealed,
      clock: runOf(peer).clock,
      waitMs: 10_000,
      warn: (line: string) => this.#scene.note(name, line)
    }
    if (this.#onRestored !== undefined) {
      await awaitLeaseExpiry(waiting)
      await this.#restore(process, withRetryingReads(sealed, waiting))
      this.#onRestored()
      this.#onRestored = undefined
    }
    await endEarlierTickets(peer)
    const stream = new BackupStream(peer, { ...waiting, times, place: name })
    await stream.start()
    this.#running = { process, stream }
    this.bucket.failsRequests = true
    this.#serve(process)
    this.#scene.note(name, 'serves')
    this.#started.resolve()
  }

  async #restore({ peer }: Process, sealed: SealedBucket): Promise<void> {
    const gap = (line: string): void => this.#scene.found('BROKE', `the stream has a gap: ${line}`)
    const moment = await RestorePoint.read({ sealed, gap })
    if (moment === undefined) return gap('it is empty')
    await restoreBlocks(
      peer,
      readBackup(moment.asBackup(peer.cluster, moment.blocksToRestore(replicaPolicy)))
    )
    await writeCheckpoint(runOf(peer).storage, { origin: moment.origin })
    await markRestored(peer, moment.mark)
  }
}

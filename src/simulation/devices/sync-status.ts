/**
 * The corner of the app that says where its writes are, and lists the edits that were refused. Its user retries or discards those as soon
 * as the login allows it.
 */
import type { StoreError } from '../../core/errors.ts'
import type { Prng } from '../../core/prng.ts'
import type { SyncState } from '../../store/api/sync.ts'
import type { Live } from '../../store/runtime/live.ts'
import { marksIn } from './app.ts'
import type { Device, Page } from './device.ts'
import type { EditChecks } from './edit-checks.ts'
import { keyOf, namesOf, type Edit } from './edits.ts'
import type { Scene } from './scene.ts'

interface RefusedWrite {
  readonly id: string
  readonly values: readonly (Uint8Array | undefined)[]
  readonly error: StoreError
  retry(): Promise<unknown>
  discard(): Promise<unknown>
}

export class SyncStatus {
  readonly #scene: Scene
  readonly #checks: EditChecks
  readonly #device: Device
  readonly #random: Prng
  #refused: readonly RefusedWrite[] = []

  constructor(scene: Scene, checks: EditChecks, device: Device, random: Prng) {
    this.#scene = scene
    this.#checks = checks
    this.#device = device
    this.#random = random
    device.onOpen.push(page => {
      this.#refused = []
      const { refused } = page.peer as { refused?: () => Live<readonly RefusedWrite[]> }
      refused?.call(page.peer).subscribe(writes => (page.isAlive ? this.#list(writes) : undefined))
      page.peer.sync().subscribe(state => (page.isAlive ? this.#say(state) : undefined))
    })
  }

  get isAtRest(): boolean {
    return this.#device.sync === 'on the server' && this.#refused.length === 0
  }

  /** Retries all refused edits, or discards them all. */
  decide(page: Page): void {
    const scene = this.#scene
    const device = this.#device
    const writes = this.#refused
    if (writes.length === 0 || device.login !== 'user') return
    this.#refused = []
    const how = this.#random.below(3) === 0 ? 'discard' : 'retry'
    const listed = new Set(writes.flatMap(write => this.#editsOf(write)))
    const isInDoubt = writes.some(({ error }) => error.outcome !== 'none')
    scene.note(device.name, () => `will ${how} ${namesOf(listed)}`)
    const decided = (): void => {
      if (!page.isAlive) return
      const again = new Set(this.#refused.flatMap(write => this.#editsOf(write)))
      for (const edit of listed) {
        if (edit.fate !== 'refused' || again.has(edit)) continue
        scene.count(`refused, then ${how}`)
        if (how === 'retry') edit.fate = 'accepted'
        else if (!isInDoubt) edit.fate = 'void'
      }
    }
    Promise.all(writes.map(write => write[how]())).then(decided, () => undefined)
  }

  #say(state: SyncState): void {
    const scene = this.#scene
    const device = this.#device
    device.sync = state
    scene.note(device.name, () => `says "${state}"`)
    if (state !== 'on the server') return
    const unconfirmed = device.unconfirmed()
    this.#checks.confirmed(
      unconfirmed.filter(({ fate }) => fate === 'accepted'),
      'its device says "on the server"'
    )
    if (device.life === 'to be lost') scene.cluster.time.after(0, () => this.#lose())
  }

  #lose(): void {
    const device = this.#device
    if (device.life !== 'to be lost' || device.sync !== 'on the server') return
    if (device.unconfirmed().some(({ fate }) => fate === 'under way')) return
    device.life = 'lost'
    this.#scene.note(device.name, () => 'is lost for good')
    this.#scene.cluster.departed.add(device.name)
    device.host.crash()
  }

  #list(writes: readonly RefusedWrite[]): void {
    const scene = this.#scene
    const device = this.#device
    this.#refused = writes
    for (const write of writes) {
      if (!device.hadLoginTrouble) scene.found('REFUSED', `${device.name} lists a write as refused with ${write.error.code}`)
      for (const edit of this.#editsOf(write)) {
        if (edit.fate !== 'refused') scene.note(device.name, () => `lists #${edit.number} of ${keyOf(edit)} as refused`)
        edit.fate = 'refused'
      }
    }
  }

  #editsOf(write: RefusedWrite): readonly Edit[] {
    const marks = write.values.flatMap(value => (value === undefined ? [] : marksIn(value)))
    return this.#device.unconfirmed().filter(edit => marks.includes(edit.mark) && edit.holders.size === 0)
  }
}

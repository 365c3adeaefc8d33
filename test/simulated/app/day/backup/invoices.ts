/** What has left the machine, and cannot be taken back: invoice numbers, mails and answers. */
import { agree } from '../../../../../src/app/agree/agree.ts'
import { prefixes } from '../../../../../src/dynamo/protocol/machine/storage-layout.ts'
import type { Process } from '../../rules/stage.ts'
import type { Scene } from '../scene.ts'
import { textOf } from '../teams/model.ts'

export type Told = 'number' | 'mail' | 'answer'

export class Invoices {
  /** Called when somebody outside can know of something. */
  onTold: ((what: Told) => void) | undefined
  readonly #scene: Scene
  readonly #numbers = new Set<number>()
  /** By the id of the action. */
  readonly #mailed = new Map<string, number>()
  readonly #answered = new Set<string>()

  constructor(scene: Scene) {
    this.#scene = scene
  }

  async nextNumber({ peer, isOver }: Process): Promise<number> {
    const number = await agree<number>(peer, 'invoice-number', (last = 0) => last + 1)
    if (isOver()) return number
    if (this.#numbers.has(number))
      this.#scene.found('TOLD-TOO-SOON', `the number ${number} is given twice`)
    this.#numbers.add(number)
    this.#told('number')
    return number
  }

  /** A step may be repeated after a crash, but with the same plan, and only until the answer. */
  mail(action: string, number: number): void {
    const first = this.#mailed.get(action) ?? number
    if (first !== number)
      this.#scene.found('TOLD-TOO-SOON', `${action} mails the invoices ${first} and ${number}`)
    if (this.#answered.has(action))
      this.#scene.found('TOLD-TOO-SOON', `${action} mails again after its answer`)
    this.#mailed.set(action, number)
    this.#told('mail')
  }

  /** The server has this row on its disk, where a device can read it. */
  stored(key: Uint8Array): void {
    const name = key[0] === prefixes.row[0] ? textOf(key) : ''
    const [, action] = /@actions:answers:.*(\w{9}-\w{16})$/s.exec(name) ?? []
    if (action === undefined || this.#answered.has(action)) return
    this.#answered.add(action)
    this.#told('answer')
  }

  #told(what: Told): void {
    this.#scene.count(`told outside: ${what}`)
    this.onTold?.(what)
  }
}

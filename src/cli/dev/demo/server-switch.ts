/**
 * Lets the demo's web page crash one of the demo's servers, and start it again. Each server, or
 * *edge*, is a process of its own.
 */
import { Mutex } from '../../../store/support/mutex.ts'
import { reasonOf } from '../../../store/support/text.ts'
import type { EdgeProcess } from './edge-process.ts'

/** An HTTP status, and a sentence for the visitor. */
export type SwitchResult = readonly [status: number, text: string]

export class ServerSwitch {
  readonly #edges: readonly EdgeProcess[]
  /**
   * Serialises the requests. Two tabs may ask at once, and two processes must not start on one
   * folder.
   */
  readonly #mutex = new Mutex()

  constructor(edges: readonly EdgeProcess[]) {
    this.#edges = edges
  }

  /** Serves `/servers/NAME/stop` and `/servers/NAME/start`. Both are idempotent. */
  async serve(path: string): Promise<SwitchResult> {
    const [, name, action] = /^\/servers\/([^/]+)\/(stop|start)$/.exec(path) ?? []
    const edge = this.#edges.find(({ plan }) => plan.name === name)
    if (edge === undefined) return [404, 'This demo has no such server or action.']
    try {
      return await this.#mutex.run(() => (action === 'stop' ? this.#stop(edge) : this.#start(edge)))
    } catch (error) {
      return [500, reasonOf(error)]
    }
  }

  async #stop(edge: EdgeProcess): Promise<SwitchResult> {
    if (this.#edges.every(other => other === edge || other.isSwitchedOff))
      return [409, `${edge.plan.name} is the last running server, and new tabs need it to join.`]
    await edge.switchOff()
    return [200, `${edge.plan.name} is stopped.`]
  }

  async #start(edge: EdgeProcess): Promise<SwitchResult> {
    await edge.switchOn()
    return [200, `${edge.plan.name} is started.`]
  }
}

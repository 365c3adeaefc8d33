/**
 * Rate limits for dials. Addresses come from member records, so without a limit one record could
 * make the whole cluster flood a third party. A port is dialled a few times a minute; a host, which
 * may run many peers, more often. Relayed dials are counted separately: dials to closed tabs must
 * not use up the budget of their relay.
 */
import { dialsOfHostPerMinuteMax, dialsPerMinuteMax } from '../../../dynamo/core/limits.ts'

const minuteMs = 60_000

export class DialBudget {
  #dials = new Map<string, number>()
  #sinceMs = Number.NEGATIVE_INFINITY

  /**
   * Counts a dial, to the port itself or to a peer behind it; false if this minute's budget is used
   * up.
   */
  take(nowMs: number, host: string, port: string, isRelayed = false): boolean {
    if (nowMs - this.#sinceMs >= minuteMs) {
      this.#dials = new Map()
      this.#sinceMs = nowMs
    }
    const endpoint = `${host} ${port}${isRelayed ? ' relayed' : ''}`
    const ofPort = this.#dials.get(endpoint) ?? 0
    const ofHost = this.#dials.get(host) ?? 0
    if (ofPort >= dialsPerMinuteMax || ofHost >= dialsOfHostPerMinuteMax) return false
    this.#dials.set(endpoint, ofPort + 1).set(host, ofHost + 1)
    return true
  }
}

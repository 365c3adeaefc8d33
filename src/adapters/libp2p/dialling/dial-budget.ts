/**
 * Rate limits for the dials of `dialler.ts`, counted in fixed windows of a minute.
 *
 * Each member publishes her own addresses, and the others dial them. If Ben published the address
 * of a stranger's server, the whole cluster would flood that server. So one port is dialled only a
 * few times a minute. One machine (`host`) may run many peers, so it has a higher limit for all its
 * ports together.
 *
 * Dials through a relay have their own count for that relay's port. Say that Ada keeps dialling
 * Ben's tab through a relay after he has closed it. With a shared count, those dials would use up
 * her budget for reaching the relay itself.
 */
import { dialsOfHostPerMinuteMax, dialsPerMinuteMax } from '../../../dynamo/core/limits.ts'

const minuteMs = 60_000

export class DialBudget {
  #dials = new Map<string, number>()
  #sinceMs = Number.NEGATIVE_INFINITY

  /**
   * Counts one dial, and returns true. Returns false if this minute's budget is used up.
   * `isRelayed` is true if the port is a relay's, and the dial is meant for a peer behind it.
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

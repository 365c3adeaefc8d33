/**
 * When mDNS queries are due. Multicast wakes every device on a Wi-Fi, so queries become rare while
 * nothing changes (RFC 6762, section 5.2). That delays no peer that has just started, because its
 * own queries find the others at once.
 */

/** The pause is a quarter of the time since the last change, up to this. */
const pauseMsMax = 60_000

export class QuerySchedule {
  #changedMs = 0
  #dueMs = 0

  changed(nowMs: number): void {
    this.#changedMs = nowMs
    this.#dueMs = nowMs
  }

  /** True if a query is due, which then counts as sent. */
  take(nowMs: number): boolean {
    if (nowMs < this.#dueMs) return false
    this.#dueMs = nowMs + Math.min((nowMs - this.#changedMs) / 4, pauseMsMax)
    return true
  }
}

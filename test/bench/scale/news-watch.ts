/** Measures how long a membership update takes to reach all running peers. */
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import type { MemberRecord } from '../../../src/dynamo/core/members/member-record.ts'

interface News {
  readonly record: MemberRecord
  readonly sinceMs: number
  /** Peers that have not heard it. */
  readonly lacking: Set<PeerId>
}

export class NewsWatch {
  readonly #open = new Map<PeerId, News>()
  /** Propagation time of each update, in milliseconds. */
  readonly spreadMs: number[] = []
  /** Updates that were superseded before they reached all peers. */
  overtaken = 0

  /** Updates that have not reached all peers. */
  get waiting(): number {
    return this.#open.size
  }

  /** A new record of a member was published. */
  told(nowMs: number, record: MemberRecord, running: Iterable<PeerId>): void {
    if (this.#open.has(record.peerId)) this.overtaken += 1
    this.#open.set(record.peerId, { record, sinceMs: nowMs, lacking: new Set(running) })
  }

  /** A peer's view has this record of a member now. */
  heard(nowMs: number, peer: PeerId, record: MemberRecord): void {
    const news = this.#open.get(record.peerId)
    if (news === undefined || isOlder(record, news.record)) return
    news.lacking.delete(peer)
    this.#close(nowMs, record.peerId, news)
  }

  /** True for a record that is newer than all that was told of its peer so far. */
  isNews(record: MemberRecord): boolean {
    const news = this.#open.get(record.peerId)
    return news === undefined || isOlder(news.record, record)
  }

  /** A peer does not run any more: nobody waits for it. */
  stopped(nowMs: number, peer: PeerId): void {
    for (const [about, news] of this.#open) {
      news.lacking.delete(peer)
      this.#close(nowMs, about, news)
    }
  }

  #close(nowMs: number, about: PeerId, news: News): void {
    if (news.lacking.size > 0) return
    this.#open.delete(about)
    this.spreadMs.push(nowMs - news.sinceMs)
  }
}

function isOlder(a: MemberRecord, b: MemberRecord): boolean {
  return (
    a.incarnation < b.incarnation || (a.incarnation === b.incarnation && a.sequence < b.sequence)
  )
}

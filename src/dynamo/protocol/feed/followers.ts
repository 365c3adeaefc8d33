/**
 * The registry of this peer's *followers*, each of which consumes the change feed of one list
 * (`follower.ts`). It hands the followers the pages of changes that owners push, and tells them
 * when the ring or a connection changes.
 *
 * A follower subscribes at one owner of its list, and the subscription is called a *lease*.
 * Followers of the same list at the same owner share one lease, so each page travels once, and is
 * handed to all of them here.
 */
import { toMapKey } from '../../core/bytes/bytes.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { Machine } from '../machine/io.ts'
import type { MessageOf } from '../wire/messages.ts'
import { itemsIn } from './feed-owners.ts'
import type { Follower, FollowerDependencies } from './follower.ts'

export class Followers extends Machine<FollowerDependencies> {
  readonly #byList = new Map<string, Set<Follower>>()

  add(follower: Follower): void {
    const name = toMapKey(follower.following.prefix)
    this.#byList.set(name, (this.#byList.get(name) ?? new Set<Follower>()).add(follower))
    follower.start()
  }

  /**
   * Ends a follower. The owner is not told yet, because the list is often followed again at once.
   * If the owner pushes another page and no follower is left, `pushed` ends the lease.
   */
  delete(follower: Follower): void {
    const name = toMapKey(follower.following.prefix)
    follower.end()
    this.#byList.get(name)?.delete(follower)
    if (this.#byList.get(name)?.size === 0) this.#byList.delete(name)
  }

  /**
   * Hands a page that an owner has pushed to the followers that subscribe at that owner. The page
   * has the changes of the last `span` versions up to `version`. `state` names the list's state
   * after them, and `check` is a hash by which a follower verifies its copy. An owner that ends the
   * lease sends no `state`.
   */
  pushed(
    from: PeerId,
    { list, version, span, state, check, items: packed }: MessageOf<'list-changed'>
  ): void {
    const followers = [...(this.#byList.get(toMapKey(list)) ?? [])].filter(
      ({ owner }) => owner === from
    )
    // Nobody follows that owner any more. A page without a state has ended the lease already.
    if (followers.length === 0) {
      if (state !== undefined) this.#endLease(from, list)
      return
    }
    const items = itemsIn(list, packed)
    for (const follower of followers)
      follower.pushed({
        version,
        after: version - span,
        // Malformed items leave the page without a state, so the follower asks again.
        state: items === undefined ? undefined : state,
        check,
        items: items ?? []
      })
  }

  /** Call when the ring, or the set of reachable peers, has changed. */
  review(): void {
    for (const follower of this.#all()) follower.wake()
  }

  disconnected(peer: PeerId): void {
    for (const follower of this.#all()) follower.disconnected(peer)
  }

  /**
   * Ends a lease. The message takes the same *lane* (send queue) as the followers' other requests,
   * so they keep their order. On another lane, a later request for a new lease could overtake it,
   * and this message would then end that new lease.
   */
  #endLease(owner: PeerId, list: Uint8Array): void {
    this.io.send(
      owner,
      {
        type: 'follow-list',
        id: this.io.nextId(),
        list,
        task: 'end',
        cursor: [],
        after: undefined
      },
      'bulk'
    )
  }

  #all(): readonly Follower[] {
    return [...this.#byList.values()].flatMap(followers => [...followers])
  }
}

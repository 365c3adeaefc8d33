/**
 * The part of a write's audit (`audit.ts`) that concerns the writers of values. A value's stamp has
 * only a short *tag* of its writer, and a *byline* at the entry's root gives the peer id for that
 * tag (`writers.ts`). So without touching the title, Ben could change a byline, and Ada's title
 * would be shown as his.
 */
import type { DotNode, Dotted } from '../api/data-types.ts'
import { deviceOf } from './actors.ts'
import { bylineOf, peerIdIn, tagIn } from './bylines.ts'
import { childOf, hasDot, REGISTER_NODE, type DotStore } from './dot-store.ts'
import { isStamped, tagOf } from './stamps.ts'
import { bylinesOf } from './writers.ts'

/**
 * The tags whose bylines a write of this `device` has changed as no honest edit does. An honest
 * edit may change them in three ways:
 *
 * - It drops a byline along with a value of that tag. A byline is stored inside one of its writer's
 *   stamps (`compact-stamps.ts`), and a page of 0.10.0 overwrites that stamp with the value.
 * - It brings such a byline back, from an older copy of the entry.
 * - It adds the byline of its own peer, whose tag may by chance be that of another peer too.
 */
export function reassignedTags(
  before: DotStore,
  after: DotStore,
  device: string
): ReadonlySet<string> {
  const [old, now] = [new Set(bylinesOf(before)), new Set(bylinesOf(after))]
  const namedTags = new Set([...old].map(tagIn))
  const isOwn = (byline: string): boolean =>
    deviceOf(peerIdIn(byline)) === device && byline === bylineOf(peerIdIn(byline))
  const added = [...now].filter(
    each => !old.has(each) && namedTags.has(tagIn(each)) && !isOwn(each)
  )
  const dropped = [...old].filter(each => !now.has(each)).map(tagIn)
  const excused = new Set(
    dropped.length === 0 ? [] : lostValues(before.root, after.root).map(tagOf)
  )
  return new Set([...dropped.filter(tag => !excused.has(tag)), ...added.map(tagIn)])
}

/** The stamped values of `before` that `after` lacks. */
function lostValues(before: DotNode, after: DotNode): readonly Dotted[] {
  return [...before.children].flatMap(([name, child]) =>
    name === REGISTER_NODE
      ? child.values.filter(value => isStamped(value) && !hasDot(childOf(after, name), value))
      : lostValues(child, childOf(after, name))
  )
}

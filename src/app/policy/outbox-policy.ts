/**
 * The outbox's ordering rules for actions. A write of a device's *inbox*, its queue of actions, is
 * a *dependent write*: the outbox sends it only after the device's earlier work. So "submit report"
 * cannot arrive before the report's photos. There is one exception: actions that only take rights
 * away from other users, such as removing Ben from a team, may overtake that work.
 *
 * An action's field `waitsFor` names the work that must come first, such as `'file'` for the
 * device's uploads. `dependencyOf` parses those names.
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { partsOf } from '../../dynamo/core/ring/two-part-key.ts'
import type { Dependency, KeyValue, OutboxPolicy } from '../../store/extension/policy.ts'
import { isInboxKey, partsOfSender } from '../keys/action-keys.ts'
import { isRemovalId } from '../keys/removal-keys.ts'
import { awaited } from './awaited.ts'
import { ActionJournal } from './action-journal.ts'
import { afterRefusals, positionOf } from './refused-work.ts'
import { elementsOf, fieldsOf } from './untrusted-json.ts'

/**
 * How long a connected device holds an action back for the answer to an earlier action that creates
 * a team. The wait needs a limit. An inbox is one value with all the device's actions. Say that the
 * write with Ada's "create team" is refused. Her next write of the inbox has both that action and
 * "submit". It would wait for the answer to "create team", which cannot come until this very write
 * has been sent.
 */
const foundingMsMax = 30_000

/**
 * Caches the dependencies of a value. The outbox asks for them repeatedly, and a value may have a
 * thousand actions.
 */
const parsed = new WeakMap<Uint8Array, readonly Dependency[]>()

export const outboxPolicy: OutboxPolicy = {
  isDependent: isInboxKey,
  dependenciesOf,
  mayOvertake: removesOnlyOthers,
  positionOf,
  afterRefusals,
  openJournal: environment => new ActionJournal(environment)
}

/** What the actions of an inbox name in `waitsFor` (`app/actions/stored.ts`). */
function dependenciesOf({ value }: KeyValue): readonly Dependency[] {
  if (value === undefined) return []
  let dependencies = parsed.get(value)
  if (dependencies === undefined) {
    const named = new Set(elementsOf(value)?.flatMap(({ waitsFor }) => waitsFor))
    // The uploads come last. One to a team that Ada has created offline is refused until that team
    // is there, which must not fail her action.
    dependencies = [...named]
      .filter(id => typeof id === 'string')
      .toSorted((a, b) => Number(a === 'file') - Number(b === 'file'))
      .map(dependencyOf)
    parsed.set(value, dependencies)
  }
  return dependencies
}

/**
 * Parses one name of `waitsFor`. It is the id of an action that creates a team (prefix `founding`),
 * a kind of work that only one tab has in memory (prefix `inTab`), or a plain kind of work, such as
 * `'file'` for uploads.
 */
function dependencyOf(id: string): Dependency {
  if (id.startsWith(awaited.founding)) {
    // With a `milestone`, the outbox waits for the answer to that one action, and not for all.
    const milestone = id.slice(awaited.founding.length)
    return { id, kind: 'action', milestone, waitMsMax: foundingMsMax }
  }
  const isPerTab = id.startsWith(awaited.inTab)
  const kind = isPerTab ? id.slice(awaited.inTab.length) : id
  // `mayAwaitWrites` tells the outbox to guard against a deadlock, in which the action waits for
  // some work, and that work waits for the action. Uploads never wait for an action. Any other kind
  // of work is the app's own, and might.
  return { id, kind, isPerTab, mayAwaitWrites: id !== 'file' }
}

/**
 * True for an inbox whose actions all take something away from a team, and none of them from the
 * sending user herself. If Ada's "leave the team" overtook her unsent edits, those would then be
 * refused, because she would no longer have the right to make them.
 */
function removesOnlyOthers({ key, value }: KeyValue): boolean {
  const sender = partsOfSender(toMapKey(partsOf(key)?.[1] ?? key))
  const actions = elementsOf(value)?.filter(({ id }) => id !== undefined)
  if (actions === undefined) return false
  return actions.every(
    ({ id, input }) => isRemovalId(id) && fieldsOf(input)['user'] !== sender?.user
  )
}

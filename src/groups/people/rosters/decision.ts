/**
 * The types of an owner's *decision*, such as "remove Cy" or "make Ben an owner". A decision is a
 * function from the group's present *plan*, its people with their roles, to the next plan
 * (`roster-plan.ts`). `../owners/roster-change.ts` runs it, and signs the result as the group's
 * next *roster*, which announces a new invite link to those people.
 */
import type { RangeEntry } from '../../../store/api/requests.ts'
import type { Directory } from '../cards/directory.ts'
import type { KnownGroup, PeopleHost } from '../records/host.ts'
import type { Plan } from './roster-plan.ts'

/** What a decision can build on. It was read after the group's latest edits were downloaded. */
export interface ChangeContext {
  readonly host: PeopleHost
  readonly group: KnownGroup
  /**
   * The stored entries of the group's list of people under the current link. They hold the *cards*,
   * in which each device names its person.
   */
  readonly entries: readonly RangeEntry[]
  /** Who is in the group, as worked out from the roster and those cards. */
  readonly directory: Directory
  /** True if the owner has said `force`, and so goes ahead without data that cannot be read. */
  readonly isForced: boolean
}

/**
 * Turns the plan of the group as it is into the plan of the next roster, or into `undefined` if
 * nothing needs to change. It may read at the relays, and runs again if another owner commits first.
 */
export type Decide = (
  current: Plan,
  context: ChangeContext
) => Plan | undefined | Promise<Plan | undefined>

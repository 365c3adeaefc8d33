/** The types of an owner's decision about the next roster. */
import type { RangeEntry } from '../../../store/api/requests.ts'
import type { Directory } from '../cards/directory.ts'
import type { KnownGroup, PeopleHost } from '../records/host.ts'
import type { Plan } from './roster-plan.ts'

/** What a decision can build on. It was read after the old mailbox was fetched. */
export interface ChangeContext {
  readonly host: PeopleHost
  readonly group: KnownGroup
  /** The directory's entries under the current link. */
  readonly entries: readonly RangeEntry[]
  readonly directory: Directory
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

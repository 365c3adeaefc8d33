/**
 * `dynamesh/groups/history`: who changed what in a group, signed by each person.
 *
 * @packageDocumentation
 */
import { browserHistory } from '../groups/browser/history/browser-history.ts'
import type { GroupsFeature } from '../groups/api/groups.ts'
import type { GroupHistoryCalls } from '../groups/api/history.ts'

export type {
  BinOptions,
  CollectionWithHistory,
  GroupHistoryCalls,
  KeepHistoryOptions,
  LinesOptions,
  LiveLines,
  LiveUnconfirmed,
  SignedHistory,
  SignedLine
} from '../groups/api/history.ts'

/**
 * The option `history` of `openGroups`, which then gives `groups.history`. It needs the option `people`.
 *
 * @example const lists = openGroups({ name: 'lists', relays: 'https://relay.example', people, history })
 */
export const history: GroupsFeature<'history', GroupHistoryCalls> = browserHistory

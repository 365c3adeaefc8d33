/**
 * In *island mode*, a server that is cut off from the majority serves its clients from its own
 * replica (`dynamo/protocol/access/islands.ts`). The access tickets that it issues meanwhile are
 * valid only there. This file has what the issuer needs to label them.
 */
import { presencePrefix } from '../room-key.ts'

/**
 * Why an island has expired: its replica is too old, its clock is behind that of the last run, or
 * the replica's age cannot be stored.
 */
export type ExpiryCause = 'age' | 'clock' | 'disk'

/** `expired` is a server that is still cut off, and whose replica is too old to decide on access. */
export type IslandMode =
  | { readonly state: 'connected'; readonly id?: undefined }
  | { readonly state: 'expired'; readonly id?: undefined; readonly cause: ExpiryCause }
  | { readonly state: 'island'; readonly id: string }

/**
 * A ticket lists *grants*, which are permissions on key prefixes. The ticket format has no field
 * for an island, so a ticket names its island by a grant for a presence channel with this prefix.
 * Such a grant gives access to no stored key, and every release can read it.
 */
export const islandGrantPrefix = (id: string): string => `${presencePrefix}@island:${id}`

/**
 * In *island mode*, a server that is cut off from the majority serves its clients from its own
 * replica (`dynamo/protocol/access/islands.ts`). That replica may be stale: Ada may have lost her
 * access on the other servers meanwhile. So the access tickets that an island issues are valid on
 * that island alone, and the mode is allowed only for a limited time.
 *
 * This file has the states of the mode, and the label by which a ticket names its island.
 */
import { presencePrefix } from '../room-key.ts'

/**
 * Why a server that is cut off may not be an island. That depends on its replica's *age*, the time
 * since the replica last caught up with a majority (`store/peer/operations/replica-age.ts`).
 * - `age`: The age has reached its limit.
 * - `clock`: The age is unknown. The server has restarted with a wall clock that is behind the time
 *   which it had stored, so it cannot tell how long it was off.
 * - `disk`: The server cannot store the age.
 */
export type ExpiryCause = 'age' | 'clock' | 'disk'

/**
 * A server is `connected` while it reaches a majority. Without one it is an `island`, and `id` is a
 * random name for this period of being cut off. It is `expired` if it is cut off and can no longer
 * trust its replica to say who has access. It then refuses all clients.
 */
export type IslandMode =
  | { readonly state: 'connected'; readonly id?: undefined }
  | { readonly state: 'expired'; readonly id?: undefined; readonly cause: ExpiryCause }
  | { readonly state: 'island'; readonly id: string }

/**
 * A ticket lists *grants*, which are permissions on key prefixes. The ticket format has no field
 * for an island, so a ticket names its island by an extra grant, whose prefix this function
 * returns. The prefix lies among the names of presence rooms, which exist only in memory. Such a
 * grant gives access to no stored key, and every release can read it.
 */
export const islandGrantPrefix = (id: string): string => `${presencePrefix}@island:${id}`

/** The limit on the open connections of one user. Only a back end knows how tickets name users. */
import type { TicketTerms } from './ticket.ts'

/** It has no limit until a session handler sets one. */
export interface UserLimit {
  connectionsMax?: number
  userOf?: (terms: TicketTerms) => string | undefined
}

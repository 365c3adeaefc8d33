/** The limits of teams. `docs/reference/calls/teams.md` states them for users. */
const dayMs = 86_400_000

export const teamLimits = {
  members: 2000,
  /** A team's state is one value, so very long names of users leave space for fewer members. */
  membersBytes: 768 * 1024,
  invitations: 100,
  /**
   * The bans of members who were removed while a link was open. Past this number, the oldest links
   * end.
   */
  barred: 2000,
  nameBytes: 1024,
  /** The length of the name of a collection or a role. */
  ruleNameBytes: 32,
  collections: 100,
  /** Grants that a ticket keeps free for the app's own. */
  ownGrants: 64,
  invitationMsDefault: 7 * dayMs,
  invitationMsMax: 366 * dayMs,
  /** How long the row of a past member stays, so that a late write cannot bring her back. */
  pastMemberMs: 30 * dayMs
} as const

/** The limits of teams. `docs/reference/calls/teams.md` states them for users. */
const dayMs = 86_400_000

export const teamLimits = {
  members: 2000,
  /**
   * The size of a team's members as JSON. They are all stored in one value, so a team whose users
   * have very long names reaches this limit before it reaches `members`.
   */
  membersBytes: 768 * 1024,
  invitations: 100,
  /**
   * When Ben is removed, he is banned from the invitation links that are open at that moment, so
   * that he cannot rejoin by one. A team keeps this many bans. Past that, the oldest bans are
   * dropped, and the links that they applied to are closed.
   */
  barred: 2000,
  /** A team remembers this many times by which open invitation a present or past member came. */
  arrivals: 2500,
  nameBytes: 1024,
  /** The length of the name of a collection or a role. */
  ruleNameBytes: 32,
  collections: 100,
  /**
   * A ticket holds a limited number of grants. Teams leave this many for the grants that the app's
   * `login` adds.
   */
  ownGrants: 64,
  invitationMsDefault: 7 * dayMs,
  invitationMsMax: 366 * dayMs,
  /**
   * How long the team's list of members keeps a versioned tombstone of a past member. Say that a
   * back end stalls while it adds Ben, and another one removes him meanwhile. The late write then
   * finds the tombstone's higher version, and does not bring Ben back.
   */
  pastMemberMs: 30 * dayMs
} as const

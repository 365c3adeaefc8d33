/**
 * The error codes and messages for a refused change of a team. A back end sends only the message,
 * so the page finds the error code by looking that message up in this table.
 */
import { StoreError, type ErrorCode } from '../../dynamo/core/errors.ts'

const refusals = {
  'not an admin': ['ERR_FORBIDDEN', 'Only an admin of the team may do this.'],
  'not the founder': ['ERR_FORBIDDEN', 'The id of this team is not yours to take.'],
  'no team': ['ERR_NOT_FOUND', 'This team does not exist, or has been deleted.'],
  'no member': ['ERR_NOT_FOUND', 'That user is not a member of the team.'],
  'no role': ['ERR_NOT_FOUND', 'The server does not know this role. Reload the page.'],
  'no roles declared': [
    'ERR_USAGE',
    "This app has no teams, because its rules have no roles. Give defineTeams a role with members: 'manage'."
  ],
  'no invitation': [
    'ERR_NOT_FOUND',
    'This invitation has expired, was withdrawn, or has ended with the removal of a member who came by it. Ask for a new one.'
  ],
  removed: [
    'ERR_NOT_FOUND',
    'An admin has removed you from this team, or changed your role, since this invitation was made. Ask for a new one.'
  ],
  'erased user': [
    'ERR_NOT_FOUND',
    'This user has been erased, and gets into no team until the name is readmitted.'
  ],
  'last admin': [
    'ERR_CONFLICT',
    'A team needs an admin. Make another member an admin first, or delete the team.'
  ],
  'team exists': ['ERR_CONFLICT', 'A team with this id exists already.'],
  'too many members': ['ERR_LIST_FULL', 'This team has as many members as it can have.'],
  'too many teams': [
    'ERR_LIST_FULL',
    'This user has as many teams as one can have. Leave one first.'
  ],
  'no founding': ['ERR_FORBIDDEN', 'In this app, users do not found teams.'],
  'too many founded': [
    'ERR_LIST_FULL',
    'You have founded as many teams as one user may. One of them must be deleted first.'
  ],
  'founded too often': [
    'ERR_LIST_FULL',
    'You have founded and deleted too many teams today. Try again tomorrow.'
  ],
  'too many invitations': [
    'ERR_LIST_FULL',
    'This team has too many open invitations. Withdraw one.'
  ]
} as const satisfies Record<string, readonly [ErrorCode, string]>

/** The `details.refusal` of an error, by which an app can choose a text of its own. */
export type TeamRefusal = keyof typeof refusals

export const reasonOf = (refusal: TeamRefusal): string => refusals[refusal][1]

export function errorOf(refusal: TeamRefusal): StoreError {
  const [code, message] = refusals[refusal]
  return new StoreError(code, message, { details: { refusal } })
}

/**
 * Looks up the error for a message. A message that is not in the table comes from the general code
 * that runs actions, or from a newer back end. It gets the code `ERR_FORBIDDEN`.
 */
export function errorOfReason(reason: string): StoreError {
  const refusal = (Object.keys(refusals) as TeamRefusal[]).find(each => reasonOf(each) === reason)
  return refusal === undefined ? new StoreError('ERR_FORBIDDEN', reason) : errorOf(refusal)
}

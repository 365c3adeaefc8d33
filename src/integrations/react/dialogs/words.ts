/**
 * The English texts of a group's ready-made dialogs, such as those for inviting and sharing. Many
 * sentences tell the user whom to trust, or what she would lose.
 */
import type { Role } from '../../../groups/api/people.ts'
import { conflictWords } from '../conflict-words.ts'
import type { GroupStatus } from '../group-status.ts'

/** The texts of a question before a call that cannot be undone. */
export interface Question {
  readonly title: string
  readonly text: string
  /** The label of the button that makes the call. */
  readonly action: string
}

/** Every text of the dialogs, by name. A text that has a variable part is a function. */
export type DialogWords = Readonly<ReturnType<typeof english>>

/**
 * The default words, with your app's noun for a group in the singular and the plural.
 *
 * @example const words = { ...englishWords('trip', 'trips'), copy: 'Copy the link' }
 */
export function englishWords(group: string, groups: string): DialogWords {
  return english(group, groups)
}

const english = (group: string, groups: string) => ({
  ...commonWords(group),
  ...inviteWords(group),
  ...memberWords(group),
  ...shareWords(group),
  ...profileWords(groups),
  ...lockoutWords(group, groups),
  ...openingWords(group, groups),
  ...unsentWords(group),
  ...leavingWords(group),
  ...statusWords(group),
  conflicts: conflictWords
})

const commonWords = (group: string) => ({
  groupName: ({ name }: { readonly name: string }) => name || `Shared ${group}`,
  /** The id tells two people without a name apart. */
  personName: ({ name, id }: { readonly name?: string; readonly id: string }) =>
    name || `Guest ${id.slice(0, 4)}`,
  roles: { viewer: 'Viewer', member: 'Member', owner: 'Owner' },
  rights: {
    viewer: `A viewer sees the ${group}, and cannot change it.`,
    member: `A member sees and edits the ${group}.`,
    owner: 'An owner also invites and removes people, including you.'
  },
  close: 'Close',
  link: 'Link',
  qrCode: 'QR code of the link',
  send: 'Send',
  copy: 'Copy',
  copied: 'Copied',
  anyway: (action: string) => `${action} anyway`,
  /** What the user risks by going on anyway, for each reason why a call has stopped. */
  risks: {
    'unread edits':
      'The latest edits cannot be fetched, and may be lost if you go on. Some people may then need the new link. Reload the page, or try again later.',
    'unsent edits': 'Some of your edits or files have reached nobody yet, and would be lost.',
    'hidden newcomers':
      'Somebody has flooded the list of members. If you go on, whoever has joined since then needs the new link.',
    'no owner': `You are the only owner, so hand the ${group} over under “Members” first. Otherwise a member becomes its owner, if there is one. Open invitations and unsent edits would be lost.`,
    'open invitations':
      'Somebody whom you have invited has not come yet. If you go on, the invitation ends, and unsent edits would be lost.',
    offline: `This device is offline, so it cannot tell whether the ${group} needs you as its owner. Unsent edits would be lost.`,
    'old links stay': `You seem to be offline. If you go on now, the old links still open the ${group}, until you next use this app online.`
  }
})

const inviteWords = (group: string) => ({
  inviteTo: (groupName: string) => `Invite to “${groupName}”`,
  theirName: 'Their name',
  getLink: 'Get a link',
  inviting: (name: string) => `Inviting ${name}…`,
  sendTo: (name: string) => `Send this to ${name}`,
  aboutInvitation:
    'It works once, within 14 days, and is shown only now. Withdraw it under “Members”.',
  askLinkToInvite: {
    title: `This ${group} needs a new link first`,
    text: 'This is needed once. All members stay. The present link stops working, also for people who only view by it.',
    action: 'Replace the link and invite'
  },
  aboutInvitedOwner: `They become an owner when you next open the ${group} after they join.`
})

const memberWords = (group: string) => ({
  members: 'Members',
  self: (name: string) => `${name} (you)`,
  roleOf: (name: string) => `Role of ${name}`,
  invitedAs: (role: Role) => `Invited as ${role}`,
  invitationExpired: 'Invitation expired',
  withdraw: 'Withdraw',
  hasNoOwner: `This ${group} has no owner. Whoever replaces its link, under “Share”, becomes the owner.`,
  handOver: `Hand the ${group} over…`,
  stayOwner: 'Stay the owner',
  askRemove: (name: string): Question => ({
    title: `Remove ${name}?`,
    text: `They keep what they have seen, and get nothing new. The ${group}’s own link changes.`,
    action: 'Remove'
  }),
  askHandOver: (name: string): Question => ({
    title: `Make ${name} the owner?`,
    text: `You stay as a member, and the new owner can remove you. The ${group}’s own link changes.`,
    action: 'Make owner'
  }),
  askSetRole: (name: string, rights: string): Question => ({
    title: `Change the role of ${name}?`,
    text: `${rights} The ${group}’s own link changes.`,
    action: 'Change role'
  })
})

const shareWords = (group: string) => ({
  share: (groupName: string) => `Share “${groupName}”`,
  linkRights: { edit: 'Can edit', view: 'Can view' },
  aboutLink: (right: 'edit' | 'view') => `Anyone with this link can ${right} the ${group}.`,
  aboutOwnDevice: 'For a device of your own, use “Link a device”.',
  isNewLink: 'This is the new link.',
  replaceLink: 'Replace the link…',
  ownerGone: 'Owner gone?',
  linkWithdrawn: 'This link was withdrawn',
  aboutWithdrawnLink: `Ask your friends for the new link. A second new link would split the ${group} in two.`,
  aboutRemoval: `The ${group} has gone on without you. You keep what you have seen. To come back, ask an owner.`,
  nobodyHasLink: 'Nobody has a new link…',
  /**
   * The question depends on who asks: an owner (`'members follow'`), somebody else in a group that
   * has an owner (`'splits off'`), or anybody in a group without one (`'cuts off'`).
   */
  askReplace: {
    'members follow': {
      title: 'Replace the link?',
      text: 'The old links stop working. Everybody under “Members” stays, and switches without a tap. Anybody else needs the new link.',
      action: 'Replace the link'
    },
    'splits off': {
      title: 'Go on without the owner?',
      text: `Do this only if the owner is gone for good. Your copy becomes a ${group} of your own, with a new link. You get no more edits from the others, until you send them that link and they switch.`,
      action: `Make it my own ${group}`
    },
    'cuts off': {
      title: 'Replace the link?',
      text: `This cannot be undone. The ${group} gets new links, and you become its owner. Every friend is cut off until you send them the new link.`,
      action: 'Replace the link'
    }
  }
})

const profileWords = (groups: string) => ({
  you: 'You',
  yourName: 'Your name',
  saveName: 'Save',
  aboutName: `The people in your ${groups} see this name.`,
  linkDevice: 'Link a device',
  aboutDeviceLink: 'Scan this with your other device. Or save the link, in case you lose this one.',
  deviceLinkWarning: `Keep it to yourself. It opens all your ${groups}.`
})

const lockoutWords = (group: string, groups: string) => ({
  lostPhone: 'I lost a phone…',
  askLockOut: {
    title: 'Lock your lost phone out?',
    text: `All your other devices and your saved device link stop working. In a ${group} that you do not own, an owner has to confirm that. Afterwards, use “Link a device” again for those you still have.`,
    action: 'Lock out'
  },
  lockedOut: `Your lost phone is out of the ${groups} that you own. Save a new link from “Link a device”.`,
  notLockedOut: (groupNames: readonly string[]) =>
    `The lost phone keeps ${groupNames.join(', ')}, until somebody replaces the link there.`,
  keepsLostPhone: (groupName: string) =>
    `Your lost phone is still in “${groupName}”. Ask an owner to remove you and invite you again. If you have only opened a link to look, or there is no owner, the link must be replaced.`,
  mayHaveMissed: `The lost phone may still be in ${groups} that only it has. This app keeps looking for them whenever you open it.`,
  tellCode: (groupName: string) =>
    `“${groupName}” waits for an owner to lock your lost phone out. Tell them this code:`,
  lockoutWaits: (groupName: string) =>
    `Your lost phone is locked out of “${groupName}” as soon as this device is online.`,
  hasLostPhone: (name: string) => `${name} has lost a phone.`,
  lockoutDisputed: 'There are several requests, so one may be a thief’s.',
  compareCode: 'Ask them in person or by a call whether their app shows this code:',
  isSameCode: 'The code is the same…',
  /** The dialog shows the lockout request's code after `text`. */
  askConfirmLockout: (name: string): Question => ({
    title: `Lock out the lost phone of ${name}?`,
    text: `Only the device with this code stays in the ${group}:`,
    action: 'Lock out'
  })
})

const openingWords = (group: string, groups: string) => ({
  opening: 'Opening the link…',
  linkFailed: 'This link does not open',
  linkError: (error: Error) => error.message,
  tryAgain: 'Try again',
  openRevokedLink: 'That was not me. Open it anyway',
  home: `All ${groups}`,
  askInvitation: {
    title: `You are invited to a ${group}`,
    text: 'The invitation works only once. If a messenger shows this page, copy the link, and open it in your usual browser.',
    yes: `Join the ${group}`,
    no: 'Not now'
  },
  askDeviceLink: {
    title: 'Link this device?',
    text: `Go on only if you have made this link yourself, on a device of your own. Both devices get all ${groups} of the other, also future ones.`,
    yes: 'Yes, it is my link',
    no: 'No, somebody sent it to me'
  },
  askNewLink: (groupName: string) => ({
    title: `A new link for “${groupName}”`,
    text: `Your copy of the ${group} moves to this link, and whoever has the link can see it. Switch only if you trust the person who sent it.`,
    yes: 'Switch to the new link',
    no: 'Keep the old link'
  }),
  editsMoveAlong: 'Your unsent edits then reach the others.',
  editsStay: 'Your unsent edits stay on this device. You can send them to an owner.'
})

const unsentWords = (group: string) => ({
  editsUnsent: 'Your latest edits reached nobody.',
  editsMaybeUnsent: 'These edits may have reached nobody.',
  editsOfOthers: `This device has edits of other people that the ${group} may lack.`,
  sendEdits: 'Send them to an owner, who can accept them.',
  saveEdits: 'Save as a file',
  discardEdits: 'Discard…',
  askDiscard: {
    title: 'Discard these edits?',
    text: `Only a file that you have saved can then bring them into the ${group}.`,
    action: 'Discard'
  },
  reviewEdits: 'Accept these edits?',
  acceptEdits: 'Accept',
  hasAllEdits: `The ${group} has all of them already.`
})

const leavingWords = (group: string) => ({
  askLeave: (groupName: string): Question => ({
    title: `Remove “${groupName}”?`,
    text: `Unless a linked device has the ${group}, you leave it. The others keep it, and only they can let you in again. If nobody else has it, it is gone for good.`,
    action: 'Remove'
  })
})

const statusWords = (group: string) => ({
  statuses: {
    synced: 'Up to date',
    saving: 'Saving…',
    joining: 'Joining…',
    checking: 'Checking for changes…',
    sending: 'Sending…',
    receiving: 'Receiving…',
    waiting: `Waiting for the ${group}…`,
    removed: 'Link withdrawn',
    withdrawn: 'Link withdrawn',
    full: 'Too large to sync',
    direct: 'Syncing only with those online',
    disconnected: 'Not connected',
    offline: 'Offline'
  } satisfies Record<GroupStatus['word'], string>,
  withStuckEdits: (status: string) => `${status} · Edits only on this device`,
  withConflicts: (status: string) => `${status} · Edits to review`
})

/** The tests of each release that may fail against today's build. Every other one is mended. */

export interface ListedFailure {
  readonly file: string
  /** As the run prints them. An empty title stands for a file that cannot be loaded or set up. */
  readonly titles: readonly string[]
  /**
   * `corrected`: a test expects a wrong result, or one that a later release contradicts.
   * `inside`: it fails at something that no program can see, such as a private module.
   */
  readonly kind: 'corrected' | 'inside'
  readonly reason: string
}

export const listedFailures: Readonly<Record<string, readonly ListedFailure[]>> = {
  '983afb3': [
    {
      file: 'test/nodejs/cli/operator/transfer.test.ts',
      titles: [
        'an entry that a user adds after the check is edited, and its counter is not doubled'
      ],
      kind: 'inside',
      reason: 'It spies on a private method, which has another name now.'
    }
  ],
  '5009066': [
    {
      file: 'test/nodejs/operator/transfer.test.ts',
      titles: [
        'an entry that a user adds after the check is edited, and its counter is not doubled'
      ],
      kind: 'inside',
      reason: 'It spies on a private method, which has another name now.'
    },
    {
      file: 'test/unit/bindings/gathering.test.ts',
      titles: [''],
      kind: 'inside',
      reason: 'It imports the private batching of history records, which no longer exists.'
    },
    {
      file: 'test/nodejs/jobs/changes.test.ts',
      titles: [
        'an edit writes a note, a line and a delete, and one of another collection nothing more'
      ],
      kind: 'inside',
      reason: 'It expects the reserved keys to be written in the order of the queue.'
    },
    {
      file: 'test/nodejs/jobs/changes.test.ts',
      titles: ['a history expires, counts for its team, and goes with it'],
      kind: 'corrected',
      reason: "It expects a history in its team's quota, where no delete could free any space."
    },
    {
      file: 'test/nodejs/session/handler.test.ts',
      titles: [
        'no user gets a ticket for the connected device of another, and naming an id takes nothing'
      ],
      kind: 'corrected',
      reason: 'It expects that a connected till cannot change its cashier.'
    },
    {
      file: 'test/simulated/scenarios/edits-at-once.test.ts',
      titles: ['plain', 'encrypted'].map(
        kind =>
          `an update at a start, of a kept value that Ada has changed meanwhile, > in a ${kind} collection, > builds on her value of a field`
      ),
      kind: 'corrected',
      reason: 'It expects the second run of a function, in which a cleared form lost its text.'
    },
    {
      file: 'test/simulated/scenarios/unknown-fields.test.ts',
      titles: [
        'an old page, with encryption: false, > keeps them through a batch that changes most of what it knows',
        'an old page, with encryption: true, > keeps them through a batch that changes most of what it knows',
        'a card keeps all fields through the trash and a reload'
      ],
      kind: 'corrected',
      reason: 'It expects hidden fields to reach another value, or another collection.'
    },
    {
      file: 'test/nodejs/store/engine/bad-peers.test.ts',
      titles: ['a newer version only: ERR_WIRE_UNSUPPORTED'],
      kind: 'inside',
      reason: 'It expects 4 as the newest wire version.'
    },
    {
      file: 'test/nodejs/stream/bounds.test.ts',
      titles: ['an idle server only holds its stream, and sends no base'],
      kind: 'corrected',
      reason: 'It allows no request for the verification of the backup in each minute.'
    },
    {
      file: 'test/nodejs/stream/commands.test.ts',
      titles: ['missing', 'damaged'].map(
        harm => `a ${harm} piece stops a restore, which names the ways on`
      ),
      kind: 'corrected',
      reason: 'It expects a running server to leave its backup broken, which it now repairs.'
    },
    {
      file: 'test/simulated/scenarios/hostile-client.test.ts',
      titles: [
        'no message of the table lets a client without grants read, store or change anything'
      ],
      kind: 'inside',
      reason: 'Its list of the messages that a client may send lacks `flush-backup`.'
    },
    {
      file: 'test/e2e/web/site.test.ts',
      titles: ['the site finds a page by search, fits a phone, and has llms.txt'],
      kind: 'inside',
      reason: 'Its site takes in the READMEs of `src/`, which link to pages that its manual lacks.'
    }
  ],
  '1176e24': [
    {
      file: 'test/e2e/web/site.test.ts',
      titles: ['the site finds a page by search, fits a phone, and has llms.txt'],
      kind: 'inside',
      reason: 'Its site takes in the READMEs of `src/`, which link to pages that its manual lacks.'
    },
    {
      file: 'test/nodejs/teams/rules.test.ts',
      titles: [''],
      kind: 'inside',
      reason: 'It gives the private function `outcomeOf` no erased users.'
    },
    {
      file: 'test/simulated/scenarios/refused-writes.test.ts',
      titles: [
        'the offline writes that a client of 817c4ac kept as hints are delivered, or told as refused'
      ],
      kind: 'inside',
      reason: 'It gives the private replica a listener that lacks two functions.'
    },
    {
      file: 'test/simulated/rules/stuck.test.ts',
      titles: ['the page names a stuck action without its error, and an operator abandons it'],
      kind: 'corrected',
      reason: 'It expects a stuck action to be called refused.'
    },
    {
      file: 'test/e2e/app/built-starter.test.ts',
      titles: [
        'a link that is pasted into an open tab leaves the address bar, and lets no removed member in'
      ],
      kind: 'corrected',
      reason: 'It expects a removed member to be told that an open invitation has expired.'
    },
    {
      file: 'test/nodejs/operator/transfer.test.ts',
      titles: ['a bad record is named with its line and field, before anything is written'],
      kind: 'corrected',
      reason: 'It expects an import to refuse a number as text, 1 as a flag, and a long id.'
    },
    {
      file: 'test/nodejs/operator/manual.test.ts',
      titles: ['the commands of the page do what it says'],
      kind: 'corrected',
      reason: 'It expects an import to refuse a number that is written as text.'
    },
    {
      file: 'test/nodejs/server/folder.test.ts',
      titles: [
        'after a lost volume, a device keeps its data and its work until the volume is back'
      ],
      kind: 'corrected',
      reason: 'It expects no problem, so the user never learnt why nothing was sent.'
    },
    {
      file: 'test/nodejs/session/login.test.ts',
      titles: [
        'a page that has opened as the last user goes over to the user who is logged in',
        'with a full localStorage, a page stays shut until logOut has succeeded'
      ],
      kind: 'inside',
      reason: 'It constructs the private class `PageSession`.'
    },
    {
      file: 'test/nodejs/teams/life.test.ts',
      titles: ['invitations > a removed member needs a new link, and one who has left does not'],
      kind: 'corrected',
      reason: 'It expects a removed member to be told that an open invitation has expired.'
    },
    {
      file: 'test/nodejs/teams/mishaps.test.ts',
      titles: ['a member who has left just before his removal needs a new link'],
      kind: 'corrected',
      reason: 'It expects a removed member to be told that an open invitation has expired.'
    },
    {
      file: 'test/unit/bindings/step-record.test.ts',
      titles: ['bytes that are too many fail at once'],
      kind: 'corrected',
      reason: 'It expects a step to fail for a result that the repeated run does not use.'
    },
    {
      file: 'test/simulated/bindings/teams.test.ts',
      titles: ['after a restore, a user logs in to a full server, and has her teams'],
      kind: 'corrected',
      reason: 'It expects that a full server cannot end a right to found teams.'
    },
    {
      file: 'test/nodejs/store/engine/bad-peers.test.ts',
      titles: ['a newer version only: ERR_WIRE_UNSUPPORTED'],
      kind: 'inside',
      reason: 'It expects 3 as the newest wire version.'
    },
    {
      file: 'test/simulated/rules/traps.test.ts',
      titles: ['a backlog leaves the inbox in a few writes, and only its refusal stays'],
      kind: 'inside',
      reason: 'It constructs the private class `Inbox`.'
    },
    {
      file: 'test/nodejs/cli/console.test.ts',
      titles: [''],
      kind: 'inside',
      reason: 'It imports the private function `declarationsIn`, which has moved.'
    },
    {
      file: 'test/nodejs/teams/without-roles.test.ts',
      titles: [''],
      kind: 'inside',
      reason: 'It imports the private function `rulesIn`, which has moved.'
    },
    {
      file: 'test/unit/store/data-types/known-counts.test.ts',
      titles: [
        'a count of 1, and an increment that has then read nothing, make 2',
        'a count of 1, and an increment that has then read an earlier delete, make 2',
        'a count of 1, and an increment that has then read a later delete, make 1',
        'an increment does not cancel one that the owners have not taken yet',
        'an increment takes nothing from a counter that another list still has',
        'a key that an update has not seen, and adds, makes 4',
        'a key that an update has seen removed, and adds, makes 3',
        'an undo that is repeated under its request id on two devices counts once',
        'a put from an old copy counts once beside later counts that were deleted',
        'a counter that is deleted and put with the same count for ever stays small',
        'a counter that is deleted and put with another count for ever stays small',
        'a put cancels the sum of retired actors too',
        'a count that an upgrade has made stays where it is moved to, when the upgrade is made again',
        'no merge can count an undo once if its page has read neither the entry nor a copy of it'
      ],
      kind: 'inside',
      reason: 'It gives the private class `KnownCounts` no clock.'
    }
  ],
  a7f23a8: [
    {
      file: 'test/nodejs/files/urls.test.ts',
      titles: ['the open downloads of a user are bounded'],
      kind: 'corrected',
      reason: 'It expects 429 for a download beyond the bound, which left holes in an album.'
    },
    {
      file: 'test/nodejs/files/one-device.test.ts',
      titles: ['an action stays held while the files are closed, and goes on when they open'],
      kind: 'corrected',
      reason: 'It expects `peer.sent()` to resolve while an action still needs its device.'
    },
    {
      file: 'test/nodejs/files/one-device.test.ts',
      titles: [
        'the files that a restore has lost are sent again after the next upload or start',
        'a file whose answer was lost does not hide the files that a restore has lost behind it',
        'a sign-out sends again what a restore has lost, and then deletes the files too'
      ],
      kind: 'corrected',
      reason: 'Its restore only removes a file from the folder, and such a file now stays away.'
    },
    {
      file: 'test/nodejs/files/urls.test.ts',
      titles: [
        'with a folder > a URL answers HEAD, ranges and conditions, and 410 after a delete',
        'with a small S3 > a URL answers HEAD, ranges and conditions, and 410 after a delete'
      ],
      kind: 'corrected',
      reason: 'It expects `no-cache`, which left a private file in the browser after a sign-out.'
    },
    {
      file: 'test/simulated/rules/once.test.ts',
      titles: ['a step whose result cannot be stored is reported, and not run again'],
      kind: 'corrected',
      reason: 'Its `BigInt` became `undefined` and was reported. A step now gives its true result.'
    },
    {
      file: 'test/simulated/rules/traps.test.ts',
      titles: ['a backlog leaves the inbox in a few writes, and only its refusal stays'],
      kind: 'inside',
      reason: 'It constructs the private class `Inbox`.'
    },
    {
      file: 'test/simulated/scenarios/edits-at-once.test.ts',
      titles: [
        'just after a start an update is made to what the owners have, although a kept copy is shown'
      ],
      kind: 'corrected',
      reason: 'That wait lost the letters of a bound field. The update is made to what is shown.'
    },
    {
      file: 'test/nodejs/files/outside.test.ts',
      titles: ['a redirect to a login is no answer of the handler'],
      kind: 'corrected',
      reason: 'It expects `ERR_NETWORK`, which took an ended login for offline.'
    },
    {
      file: 'test/simulated/day/day.test.ts',
      titles: [
        ...[1, 2, 3, 4, 5].map(
          seed =>
            `writes, text, actions and files have one order, one state and one sign-out: seed ${seed}`
        ),
        'a tab that opens during a sign-out does not break it off: seed 4892',
        'a copy whose source never comes is listed: seed 4970'
      ],
      kind: 'inside',
      reason: 'It imitates the private lock for sending files, which has another signature now.'
    },
    {
      file: 'test/simulated/rules/rules.test.ts',
      titles: ['a list goes back only if the clock jumps too: true'],
      kind: 'inside',
      reason: 'It expects one seed to need an excuse, and that seed tells another story now.'
    },
    {
      file: 'test/nodejs/cli/recovery.test.ts',
      titles: [
        'the steps of "Backing up servers" work',
        'the steps of "Rebuilding a cluster" work'
      ],
      kind: 'inside',
      reason: 'They fail against 0.4.0 too, since they misread the commands of its manual.'
    },
    {
      file: 'test/e2e/web/site.test.ts',
      titles: ['the site finds a page by search, fits a phone, and has llms.txt'],
      kind: 'inside',
      reason: 'The build of its site cannot copy a folder, and `src/cli/deploy` has one now.'
    }
  ],
  '30c5d83': [
    {
      file: 'test/simulated/scenarios/backups.test.ts',
      titles: [''],
      kind: 'inside',
      reason: 'It imports the private `readBackup`.'
    },
    {
      file: 'test/simulated/scenarios/hostile-client.test.ts',
      titles: [''],
      kind: 'inside',
      reason: 'It imports the private `clientMintingId`.'
    },
    {
      file: 'test/simulated/rules/order.test.ts',
      titles: ['an action overtakes an awaited edit that a later edit replaces before it is sent'],
      kind: 'corrected',
      reason: 'An action now waits for the writes that were awaited before it.'
    },
    {
      file: 'test/simulated/rules/rules.test.ts',
      titles: [
        'an action that is unknown, keeps failing, or is too old is refused, and the next one runs'
      ],
      kind: 'corrected',
      reason: "No action is refused for its age or its device's clock any more."
    },
    {
      file: 'test/simulated/rules/traps.test.ts',
      titles: ['a late repetition does not bring back an entry that is marked as removed'],
      kind: 'corrected',
      reason:
        'It needs a slow `apply` to be run again by another back end, which no longer happens.'
    },
    {
      file: 'test/simulated/rules/traps.test.ts',
      titles: ['a backlog leaves the inbox in a few writes, and only its refusal stays'],
      kind: 'inside',
      reason: 'It constructs the private class `Inbox`.'
    },
    {
      file: 'test/simulated/scenarios/batches.test.ts',
      titles: [
        'a client > sends an order after the lines that it has awaited, and those side by side (reload: true)',
        'a client > sends an order after the lines that it has awaited, and those side by side (reload: false)'
      ],
      kind: 'corrected',
      reason: 'It expects a second round trip, which the writes no longer need.'
    },
    {
      file: 'test/simulated/scenarios/outbox-invariants.test.ts',
      titles: [
        'a client that breaks an invariant of its outbox > stores no write of that commit, and delivers its earlier writes after a restart',
        'a browser that owns nothing yet that breaks an invariant of its outbox > stores no write of that commit, and delivers its earlier writes after a restart',
        'a browser that owns partitions that breaks an invariant of its outbox > stores no write of that commit, and delivers its earlier writes after a restart',
        'a client that breaks an invariant of its outbox > does not send the write',
        'a browser that owns nothing yet that breaks an invariant of its outbox > does not send the write',
        'a browser that owns partitions that breaks an invariant of its outbox > does not send the write',
        "a client that breaks an invariant of its outbox > does not pass the owners' acknowledgement on, and the write counts once",
        "a browser that owns nothing yet that breaks an invariant of its outbox > does not pass the owners' acknowledgement on, and the write counts once",
        "a browser that owns partitions that breaks an invariant of its outbox > does not pass the owners' acknowledgement on, and the write counts once"
      ],
      kind: 'inside',
      reason: 'It spies on private methods of the outbox.'
    },
    {
      file: 'test/simulated/scenarios/quotas.test.ts',
      titles: [
        'a server holds a client to its bytes and watches whatever the client sends, also over a new connection',
        'a full list refuses new items, and takes changes and deletes; a device keeps what was refused'
      ],
      kind: 'inside',
      reason: 'It builds a wire message, which has two more fields now.'
    },
    {
      file: 'test/nodejs/files/files.test.ts',
      titles: [
        'a file that is added offline survives a restart, is sent once, and is shown when it arrives'
      ],
      kind: 'corrected',
      reason: 'It counts one request for a large file, which now goes in parts that can be resumed.'
    },
    {
      file: 'test/nodejs/store/engine/bad-peers.test.ts',
      titles: ['a newer version only: ERR_WIRE_UNSUPPORTED'],
      kind: 'inside',
      reason: 'It expects the wire versions of 0.3.0 in a message.'
    },
    {
      file: 'test/nodejs/store/tabs/shared-tabs.test.ts',
      titles: [
        'a put that waits for the owners is not lost when its following tab goes away',
        'a delete that waits for the owners is not lost when its following tab goes away'
      ],
      kind: 'inside',
      reason: 'It spies on a private method of the outbox.'
    },
    {
      file: 'test/e2e/app/tutorial.test.ts',
      titles: ['signing out does not ask about a refused action, and leaves no task and no login'],
      kind: 'corrected',
      reason: 'Since 0.4.0 `forget` stops for a refused action, as the changelog says.'
    },
    {
      file: 'test/e2e/app/tutorial.test.ts',
      titles: ['a port that is taken ends the start, with what to do'],
      kind: 'inside',
      reason: 'The test before it leaves a server running on the same folder.'
    }
  ]
}

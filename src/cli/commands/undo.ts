/**
 * `dynamesh undo`: brings some data back to what a backup has, by new writes. The steps are in
 * `recovery/undo/`: read the *target*, which is the data that the flags select, from the backup
 * (`saved-data.ts`), compare it with the cluster (`plan.ts`), ask, and write (`apply.ts`).
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { filesBucketOf } from '../../app/server/files-bucket.ts'
import { compareBytes, equalBytes, toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { documentOf } from '../../dynamo/core/document-log.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { partsOf } from '../../dynamo/core/ring/two-part-key.ts'
import { appNames, readLabel } from '../../platforms/nodejs/app-folder/layout.ts'
import { keyText, printableJson } from '../../store/support/escape.ts'
import { isOverNetwork } from '../access/cluster-options.ts'
import { dataFolder, withAccess } from '../access/open-access.ts'
import { bulkFlags, bulkOptions } from '../data/entries/current-items.ts'
import { ErasedUsers } from '../data/entries/erased-users.ts'
import { HookedWrites, hookFlags } from '../data/entries/hooked-writes.ts'
import { KeyFormats } from '../data/entries/key-formats.ts'
import { isSelected, selectionFlags, selectionOf, someKeyOf } from '../data/entries/selection.ts'
import type { Selection } from '../data/entries/selection.ts'
import { usageError } from '../shell/invocation/arguments.ts'
import type { Command, Invocation } from '../shell/invocation/command.ts'
import { accessFlags, commonFlags } from '../shell/invocation/shared-flags.ts'
import { partsOfList } from '../data/model/list-name.ts'
import { modelFlags, modelOf } from '../data/model/load-model.ts'
import { exitCode } from '../shell/outcome/exit-code.ts'
import { notDurable } from '../shell/report/not-durable.ts'
import { typedKey } from '../data/requests/request-options.ts'
import { restorePointFlags, namesRestorePoint } from '../recovery/stream/time.ts'
import { confirm, confirmFlags } from '../shell/invocation/confirm.ts'
import { namedPath } from '../shell/terminal/named-file.ts'
import type { Terminal } from '../shell/terminal/terminal.ts'
import { applyPlan } from '../recovery/undo/apply.ts'
import { LostFiles } from '../recovery/undo/lost-files.ts'
import { planJson, planText } from '../recovery/undo/plan-text.ts'
import { planUndo, type Planning } from '../recovery/undo/plan.ts'
import { listOf, SavedData, type Wanted } from '../recovery/undo/saved-data.ts'

export const undoCommand: Command = {
  name: 'undo',
  summary: 'Bring an entry, a list or a team back to what a backup has.',
  description: [
    'Shows what would change, and asks. Then deleted entries come back, changed ones get their old values, and those that were added since are deleted. These are new writes, so they reach all devices, and merge with the edits of users who are offline. All other data stays as it is.',
    'FILE is the archive of an app, or the backup of a server. With --at in place of FILE, it reads that restore point of the continuous backup.',
    'Where there are more servers than owners of a key, give the backup of each. A list that none of them has is left alone, since it may have been on another server. So is a list that was begun after the backups.',
    '--team and --user must know which collections belong to teams, and which to users. So give --model, or name one collection with --collection. A team that a page has founded needs neither.',
    "A team that was deleted comes back with its members and their roles, but without its invitations. The members of a team that exists stay as they are, and the command refuses to change the library's own lists of members, such as @team:flat.",
    'A file that an old entry names comes back too. If the file was deleted, the entry names it by a new path, because devices remember the delete. The files of an encrypted entry need --model.',
    "A server's backup has no files. Unpack your copy of them, and run the command on the machine that has the app's files, with --saved-uploads and --uploads.",
    "With a continuous backup, the bucket of DYNAMESH_FILES keeps a deleted file below .trash/ for the backup's retention, and the undo takes it from there. A `files.storage` of your own keeps none.",
    'If an undo is cut off, run it again. One undo takes up to 200,000 small entries, and fewer on a machine with little memory. For more, take a part of the list at a time, with --from and --to.'
  ],
  arguments: [{ name: 'FILE', required: false, repeated: true }],
  flags: {
    ...restorePointFlags,
    key: { kind: 'text', value: 'KEY', help: `One entry, as '["tasks","milk"]', or a plain key.` },
    ...selectionFlags,
    from: { kind: 'text', value: 'ID', help: 'Only ID and those after it.' },
    to: { kind: 'text', value: 'ID', help: 'Only those before ID.' },
    'only-deleted': {
      kind: 'switch',
      help: 'Bring back what was deleted, and leave all entries that exist as they are.'
    },
    'dry-run': { kind: 'switch', help: 'Show all that would change, and change nothing.' },
    ...hookFlags,
    ...confirmFlags,
    uploads: {
      kind: 'text',
      value: 'FOLDER',
      help: "The folder of the users' files. Default: that of the app in --data."
    },
    'saved-uploads': {
      kind: 'text',
      value: 'FOLDER',
      help: 'A copy of that folder, for a backup that has no files.'
    },
    ...modelFlags,
    ...bulkFlags,
    ...accessFlags,
    ...commonFlags
  },
  examples: [
    [
      "dynamesh undo --at '10 minutes ago' --team firm --collection tasks --data data",
      "a team's tasks as they were then"
    ],
    [
      'dynamesh undo night.tar.gz --collection tasks --only-deleted --data data',
      'the deleted tasks of all teams'
    ],
    [`dynamesh undo night.tar.gz --key '["tasks:firm","milk"]' --data data`, 'one entry'],
    ['dynamesh undo first.backup second.backup --collection orders --dry-run', 'in a ring']
  ],
  run: async (invocation, terminal) => {
    const isRestorePoint = namesRestorePoint(invocation, invocation.words('FILE').length > 0)
    const model = await modelOf(invocation, terminal)
    const target = targetOf(invocation, selectionOf(invocation, model))
    await withAccess(invocation, terminal, async access => {
      const clusterNames = await access.status()
      const saved = new SavedData({ ...target, clusterNames }, terminal)
      for (const name of invocation.words('FILE')) await saved.read(namedPath(terminal, name))
      const { openRestorePoint, runningBackup } =
        await import('../recovery/stream/open-restore-point.ts')
      const restorePoint = isRestorePoint ? await openRestorePoint(invocation, terminal) : undefined
      if (restorePoint !== undefined) await saved.readRestorePoint(restorePoint.found)
      mustHaveNoGap(restorePoint?.gaps ?? [], invocation)
      mustHaveTarget(saved, target)
      const options = bulkOptions(invocation, terminal)
      const erased = new ErasedUsers(access, options)
      const running = restorePoint?.running ?? (await runningBackup(invocation, terminal))
      const variables = running?.filesVariables ?? terminal.environment
      // The users' files are now in `bucket` or, without one, in the folder `uploads`. A file that
      // is lost may be found in the backup: in the folder of --saved-uploads, in an app's archive
      // (`archived`), or in the continuous backup (`streamed`).
      const locations = {
        bucket: invocation.has('uploads')
          ? undefined
          : filesBucketOf(name => variables[name]?.trim() || undefined),
        uploads:
          folderOf(invocation, terminal, 'uploads') ?? (await uploadsOf(invocation, terminal)),
        savedUploads: folderOf(invocation, terminal, 'saved-uploads'),
        archived: saved.uploads,
        streamed: saved.streamed
      }
      const files = new LostFiles(locations, erased)
      const formats = new KeyFormats(model, clusterNames)
      const planning = { ...target, access, options, terminal, formats, saved, files, erased }
      await undo(invocation, { ...planning, onlyDeleted: invocation.switch('only-deleted') })
      // `coming` has the files that the undo brings back. This process has written them itself, not
      // through the running server. `runningBackup` makes that server upload what its backup lacks,
      // so it is called again to get these files backed up.
      if (files.coming.size > 0) await runningBackup(invocation, terminal)
    })
    return exitCode.ok
  }
}

/** Plans the undo and shows the plan. If there is anything to change, it asks, and then writes. */
async function undo(invocation: Invocation, planning: Planning): Promise<void> {
  const { access, terminal, files, options } = planning
  const isJson = invocation.switch('json')
  const isDry = invocation.switch('dry-run')
  const plan = await planUndo(planning).finally(() => terminal.redraw(''))
  const hasWork = !isDry && (plan.changes.length + files.coming.size > 0 || plan.team !== undefined)
  if (!isJson) await terminal.print(planText(plan, planning, isDry))
  if (hasWork) {
    // With --json the plan has not been printed, but a user who is asked must see it. The last
    // argument of `planText` says whether to list all changes, or only the first of each kind.
    if (isJson && terminal.stdinIsTerminal && !invocation.switch('yes'))
      terminal.note(planText(plan, planning, false))
    const hooked = new HookedWrites()
    for (const { key } of plan.changes) hooked.add(key)
    const warning = await hooked.warning(invocation, access, options)
    await confirm(invocation, terminal, `${warning}Make these changes?`)
    const { durable } = await applyPlan(plan, files, access, options, terminal)
    if (!isJson) await terminal.print('done')
    if (!durable) terminal.note(notDurable)
  }
  if (isJson) await terminal.print(printableJson({ done: !isDry, ...planJson(plan, planning) }))
}

type Target = Omit<Wanted, 'clusterNames'> & Pick<Planning, 'key'> & { readonly text: string }

/**
 * What the flags ask to bring back: one key, or a selection of lists with a range of ids. A shared
 * Yjs document has a *log*, which is a list of its edits. `documentOf` gives the document's key for
 * an item of such a log, so that the log is selected together with its document.
 */
function targetOf(invocation: Invocation, selection: Selection | undefined): Target {
  const [key, from, to] = ['key', 'from', 'to'].map(flag =>
    invocation.has(flag) ? typedKey(invocation.text(flag) ?? '', `--${flag}`) : undefined
  )
  const selectsMore = selection !== undefined || from !== undefined || to !== undefined
  if (key !== undefined && !selectsMore)
    return {
      key,
      team: undefined,
      list: listOf(key),
      text: keyText(key),
      hasKey: other => equalBytes(documentOf(other) ?? other, key),
      hasList: list => list === listOf(key)
    }
  if (key !== undefined || selection === undefined)
    throw usageError(
      'Say what to bring back, with one of --key, --list, --collection, --team and --user.'
    )
  const isWithin = (id: Uint8Array = new Uint8Array()): boolean =>
    (from === undefined || compareBytes(id, from) >= 0) &&
    (to === undefined || compareBytes(id, to) < 0)
  return {
    key: undefined,
    team: selection.team,
    list: invocation.text('list'),
    text: selection.text,
    hasKey: other =>
      isSelected(selection, other) && isWithin(partsOf(documentOf(other) ?? other)?.[1]),
    // A document's log does not count as a selected list, because `hasKey` selects its items by
    // their document.
    hasList: list => documentOf(someKeyOf(list)) === undefined && selection.has(list)
  }
}

/**
 * Throws if the restore point may lack changes. Say that the app ran without its backup on Tuesday.
 * An undo to Tuesday night would get Monday's state, and so delete Tuesday's work.
 */
function mustHaveNoGap([gap]: readonly string[], invocation: Invocation): void {
  const isSafeOrMeant = ['only-deleted', 'dry-run', 'skip-damaged'].some(flag =>
    invocation.switch(flag)
  )
  if (gap === undefined || isSafeOrMeant) return
  throw new StoreError(
    'ERR_BACKUP_CORRUPT',
    `${gap} An undo would take those changes back too. Name another moment with --at, or add --only-deleted, or accept the gap with --skip-damaged. Nothing was changed.`
  )
}

/**
 * Throws if the backup has nothing of the target. An undo deletes what the backup lacks, as having
 * been added since. So a mistyped name, or the backup of the wrong server, must not be taken for a
 * backup in which the target was empty.
 */
function mustHaveTarget(
  { records, wholeLists, teamsOfThatName, scope }: SavedData,
  { key, text }: Target
): void {
  const hasRecord = key === undefined ? records.size > 0 : records.has(toMapKey(key))
  if (wholeLists.size > 0 || hasRecord) return
  // The error suggests what may have been meant. `scope` is a list of the backup below the named
  // one, such as `tasks:firm` for `tasks`. `teamsOfThatName` has the ids of the teams whose name,
  // and not whose id, was given as --team.
  if (scope !== undefined) {
    const [name] = partsOfList(scope)
    throw new StoreError(
      'ERR_NOT_FOUND',
      `The backup has nothing of ${text}, but it has lists like ${scope}. For one team write --team ID --collection ${name}, and for all of them --collection ${name}. Nothing was changed.`
    )
  }
  const advice =
    teamsOfThatName.size > 0
      ? `The teams of that name have the ids ${[...teamsOfThatName].join(', ')}`
      : 'Check the name, and in a ring give the backups of all servers'
  throw new StoreError(
    'ERR_NOT_FOUND',
    `The backup has nothing of ${text}. ${advice}. Nothing was changed.`
  )
}

function folderOf(invocation: Invocation, terminal: Terminal, flag: string): string | undefined {
  const name = invocation.text(flag)
  const folder = name === undefined ? undefined : namedPath(terminal, name)
  if (folder === undefined || existsSync(folder)) return folder
  throw usageError(`--${flag} names ${folder}, which does not exist.`)
}

/** The folder of the users' files, if the command works on the data folder of an app. */
async function uploadsOf(invocation: Invocation, terminal: Terminal): Promise<string | undefined> {
  if (isOverNetwork(invocation, terminal)) return undefined
  const folder = dataFolder(invocation, terminal)
  return (await readLabel(folder)) && join(folder, appNames.uploads)
}

/**
 * The startup checks of an app's data folder: may the app start on it, and with which cluster key?
 *
 * They mainly guard against a lost or unmounted volume. Say that Ada's server restarts without its
 * disk. If it simply began with an empty store, it would tell every device that its lists are
 * empty. So an app that has a key and no data does not start, unless other servers have the data,
 * or the operator has asked to *start anew* (`DYNAMESH_START_ANEW`).
 *
 * The folder's *label* is its manifest, `app.json` (`layout.ts`). An *authority* is the public half
 * of a cluster key. An app can have further servers in two ways: `machines` all run this app, and
 * each stores the data. `join` names servers that store the data for this one, which then needs no
 * store of its own.
 */
import { link, readdir, readFile, rename, stat } from 'node:fs/promises'
import { dirname, join, sep } from 'node:path'
import { atomicWrite } from '../../../adapters/filesystem/atomic-write.ts'
import { unlessMissing } from '../../../adapters/filesystem/filesystem-error.ts'
import { makeFolder, makePrivateFolder } from '../../../adapters/filesystem/make-folder.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { anewAdvice } from '../../../store/support/start-anew.ts'
import { reasonOf } from '../../../store/support/text.ts'
import { authorityOf, createKey } from '../authority.ts'
import { appNames, isContent, readLabel, type AppLabel, type UploadsPlace } from './layout.ts'

export interface FolderSettings {
  /** An absolute path. */
  readonly folder: string
  readonly cluster: string
  /** The key that an option or a variable gives. */
  readonly key: string | undefined
  /** The authorities of keys that are being replaced. */
  readonly earlierAuthorities: readonly string[]
  readonly join: readonly string[]
  /** The URLs of the machines that all run this app. This machine's own URL may be among them. */
  readonly machines: readonly string[]
  readonly startAnew: boolean
  readonly uploadsPlace: UploadsPlace
}

export interface AppFolder extends Pick<AppLabel, 'authority' | 'takesAllDevices' | 'keyMadeAtMs'> {
  readonly key: string
  readonly isKeyNew: boolean
  /** True if the key was replaced, and nobody has confirmed that `secretFor` changes with it. */
  readonly hasUnconfirmedSecrets: boolean
  /** False for an app server that joins other servers, and has never had a store. */
  readonly stores: boolean
  /** True for one of several machines that has yet to get its data from the others. */
  readonly isNewMachine: boolean
  /** The file that a restore has left for this start. */
  readonly restored: string | undefined
  /** To be called once the store is open. */
  readonly writeLabel: () => Promise<void>
}

export async function openAppFolder(settings: FolderSettings): Promise<AppFolder> {
  const { folder, cluster, startAnew } = settings
  await makeFolder(dirname(folder))
  await makePrivateFolder(folder)
  const found = await contentsOf(folder)
  const { label, hasData, isRestored } = found
  const joins = joinsOthers(settings)
  validateFolder(settings, found)
  await mustNotHideUploads(settings, found)
  const isNewMachine = needsOthersData(settings, found)
  const hadKey = found.hasRun || found.hasOnlyKey || settings.key !== undefined
  // An app that has had a key has also had a store. If this folder has no data, and no other server
  // is named that could have the data, the volume is missing.
  const mayHaveLostVolume = hadKey && !hasData && !joins
  if (mayHaveLostVolume && !startAnew) throw noStoreError(folder)
  const clusterKey = await keyOf(settings, found)
  const { authority } = clusterKey
  // The check above misses one case. If the key was on the lost volume too, the folder is simply
  // empty, and the app starts with a new key, as at a first start. The server cannot tell those two
  // cases apart, unless the operator has shown that she means to use this folder. She shows that by
  // asking to start anew, by replacing the key, or by naming other servers, which know the key.
  const isKeyReplaced = label !== undefined && label.authority !== authority
  const isDeliberateStart = startAnew || isKeyReplaced || joins
  // Until she has done one of those, at this start or an earlier one, `takesAllDevices` is false.
  // The server then refuses devices that knew the app under another key. Their data may be on a
  // lost volume, and they would take the empty store here for the truth.
  const takesAllDevices = isDeliberateStart || label?.takesAllDevices === true
  // A first start makes the key, and the label records when. An earlier start may have crashed
  // after it wrote the key, and before it stored anything. It has then left a key beside an empty
  // store folder, which does not count as `hadKey`. So this start still counts as the first.
  const isFirstStart = label === undefined && settings.key === undefined && !hadKey
  const keyMadeAtMs = isFirstStart ? Date.now() : label?.keyMadeAtMs
  const secretsAuthority = unconfirmedAuthority(settings, label, authority)
  const labelText = JSON.stringify({
    format: 1,
    cluster,
    authority,
    takesAllDevices,
    keyMadeAtMs,
    secretsAuthority,
    uploads: settings.uploadsPlace
  } satisfies AppLabel)
  return {
    ...clusterKey,
    takesAllDevices,
    keyMadeAtMs,
    hasUnconfirmedSecrets: secretsAuthority !== undefined,
    stores: hasData || !joins || isNewMachine,
    isNewMachine,
    restored: isRestored ? join(folder, appNames.restored) : undefined,
    // A full disk must not keep an app from starting, so nothing is written without need.
    writeLabel: async () =>
      labelText === JSON.stringify(label)
        ? undefined
        : atomicWrite(join(folder, appNames.label), labelText)
  }
}

/** The replaced key's authority, unless the operator has confirmed that the secrets change too. */
function unconfirmedAuthority(
  { startAnew }: FolderSettings,
  label: AppLabel | undefined,
  authority: string
): string | undefined {
  const earlier = label?.secretsAuthority ?? label?.authority
  return startAnew || earlier === authority ? undefined : earlier
}

/** True if only a backup can give this folder its data. */
export async function needsRestore(settings: FolderSettings): Promise<boolean> {
  return !joinsOthers(settings) && !(await contentsOf(settings.folder)).hasData
}

const joinsOthers = (settings: FolderSettings): boolean =>
  settings.join.length + settings.machines.length > 0

function validateFolder(
  settings: FolderSettings,
  { label, hasData, isJoining, isRestored }: Contents
): void {
  const { folder, cluster, machines } = settings
  if (label !== undefined && label.cluster !== cluster) throw otherAppError(settings, label)
  if (!hasData && settings.join.length === 0 && folder.split(sep).includes('.next'))
    throw buildFolderError(folder)
  if (machines.length === 0 && isJoining) throw halfFilledError(folder)
  if (machines.length > 0 && isRestored) throw restoredMachineError(folder)
}

/**
 * Refuses a start that would look for the uploads in a place where they are not. Each old photo
 * would answer 404. A start with a bucket moves the folder's uploads there, and a change between a
 * bucket and a `files.storage` may well name the same place, so those pass.
 */
async function mustNotHideUploads(
  { folder, startAnew, uploadsPlace: now }: FolderSettings,
  { label }: Contents
): Promise<void> {
  if (startAnew) return
  const before = label?.uploads
  const leavesFolder = before === 'folder' && now === 'storage'
  const returnsToFolder = before !== undefined && before !== 'folder' && now === 'folder'
  if (!leavesFolder && !returnsToFolder) return
  const uploads = join(folder, appNames.uploads)
  const hasUploads = await hasFile(uploads)
  if (leavesFolder && hasUploads)
    throw new StoreError(
      'ERR_CONFIG',
      `${uploads} has uploads, which the new files.storage would hide. Move them into that ` +
        'storage. Or name a bucket in DYNAMESH_FILES instead, and the start moves them.'
    )
  if (returnsToFolder && !hasUploads)
    throw new StoreError(
      'ERR_CONFIG',
      `This app has its uploads in ${before === 'bucket' ? 'DYNAMESH_FILES' : 'files.storage'}, ` +
        `which is no longer set. Set it again, or copy the uploads into ${uploads}. To go on ` +
        `without them, ${anewAdvice()}.`
    )
}

/** Hidden folders do not count, since they have only the markers of uploads. */
async function hasFile(folder: string): Promise<boolean> {
  for (const entry of (await unlessMissing(readdir(folder, { withFileTypes: true }))) ?? []) {
    if (!isContent(entry.name)) continue
    if (!entry.isDirectory() || (await hasFile(join(folder, entry.name)))) return true
  }
  return false
}

const needsOthersData = ({ machines }: FolderSettings, found: Contents): boolean =>
  machines.length > 0 && (found.isJoining || !found.hasData)

interface Contents {
  /** True while a new machine has not yet got all its data from the others. */
  readonly isJoining: boolean
  readonly label: AppLabel | undefined
  readonly hasKey: boolean
  /**
   * True if there is a key but no store folder. Somebody has then put the key here, because a first
   * start makes the store's folder before the key.
   */
  readonly hasOnlyKey: boolean
  /** True if a restore has left a store for this start to import. */
  readonly isRestored: boolean
  readonly hasData: boolean
  /** True if the folder has a label or data, so an app has started here before. */
  readonly hasRun: boolean
}

async function contentsOf(folder: string): Promise<Contents> {
  // Another process may be at its first start, which writes the key, the data and the label in that
  // order. They are read in reverse, so that a label or data are not found without their key.
  const label = await readLabel(folder)
  const has = async (name: string): Promise<boolean> =>
    (await unlessMissing(stat(join(folder, name)))) !== undefined
  // A store has the file `FORMAT` at its top, so this folder is a store and not an app's folder.
  if (await has('FORMAT')) throw serverFolderError(folder)
  const isRestored = await has(appNames.restored)
  const hasOnlyKey = (await has(appNames.key)) && !(await has(appNames.store))
  // The store's folder can be an empty mount point: of a disk that is not mounted, or of a new one.
  const stored = (await unlessMissing(readdir(join(folder, appNames.store)))) ?? []
  const hasData = isRestored || stored.some(isContent)
  const hasRun = label !== undefined || hasData
  const isJoining = await has(appNames.joining)
  return {
    label,
    isJoining,
    isRestored,
    hasData,
    hasRun,
    hasOnlyKey,
    hasKey: await has(appNames.key)
  }
}

/** Returns the key that is given or stored, or makes one at a first start. */
async function keyOf(
  settings: FolderSettings,
  { label, hasKey, hasRun }: Contents
): Promise<Pick<AppFolder, 'key' | 'authority' | 'isKeyNew'>> {
  const { folder, startAnew } = settings
  const file = join(folder, appNames.key)
  const joins = joinsOthers(settings)
  const isKeyNew = settings.key === undefined && !hasKey
  const needsExistingKey = joins || (hasRun && !startAnew)
  if (isKeyNew && needsExistingKey) throw noKeyError(file, joins)
  if (isKeyNew) {
    await makePrivateFolder(join(folder, appNames.store))
    await atomicWrite(file, createKey(), { publish: publishIfAbsent })
  }
  const key = settings.key ?? (await readFile(file, 'utf8'))
  const authority = checkedAuthority(
    key,
    settings.key === undefined ? file : 'DYNAMESH_KEY, or the option key'
  )
  const known = [authority, ...settings.earlierAuthorities]
  if (label !== undefined && !known.includes(label.authority) && !startAnew)
    throw otherKeyError(folder)
  return { key, authority, isKeyNew }
}

/**
 * Creates the file exclusively, by a hard link, so that two processes that start at once end up
 * with one key. On a file system without links it falls back to a rename.
 */
const publishIfAbsent: typeof rename = (temporary, file) =>
  link(temporary, file).catch((error: unknown) =>
    (error as NodeJS.ErrnoException).code === 'EEXIST' ? undefined : rename(temporary, file)
  )

function checkedAuthority(key: string, source: string): string {
  try {
    return authorityOf(key)
  } catch (cause) {
    throw new StoreError('ERR_OPTIONS', `${source}: ${reasonOf(cause)}`, { cause })
  }
}

const serverFolderError = (folder: string): StoreError =>
  new StoreError(
    'ERR_CONFIG',
    `${folder} is the folder of a single peer. Move it to "${appNames.store}" in a new folder, and ` +
      'give that as the option data, with its key in DYNAMESH_KEY. Nothing was changed.'
  )

const buildFolderError = (folder: string): StoreError =>
  new StoreError(
    'ERR_CONFIG',
    `${folder} lies in .next, which each "next build" empties. A standalone server changes into ` +
      'that folder, so give the option data an absolute path outside it.'
  )

const otherAppError = ({ folder, cluster }: FolderSettings, label: AppLabel): StoreError =>
  new StoreError(
    'ERR_STORE_CLUSTER',
    `${folder} belongs to the cluster ${JSON.stringify(label.cluster)}, and not to ` +
      `${JSON.stringify(cluster)}. Use that name, or another folder. Nothing was changed.`
  )

const noStoreError = (folder: string): StoreError =>
  new StoreError(
    'ERR_CONFIG',
    `${folder} has no store, but this app has a key already, so its volume may be lost or not ` +
      `mounted. Mount it, or run "dynamesh restore BACKUP --data ${folder}". If other servers have ` +
      `the data, name them in DYNAMESH_MACHINES or DYNAMESH_JOIN. If the app is new, ${anewAdvice()}.`
  )

const halfFilledError = (folder: string): StoreError =>
  new StoreError(
    'ERR_CONFIG',
    `${folder} has not got all data from the other machines yet. Name them in DYNAMESH_MACHINES. ` +
      'If they are lost, move the folder away, and restore the backup.'
  )

const restoredMachineError = (folder: string): StoreError =>
  new StoreError(
    'ERR_CONFIG',
    `${folder} has a restored backup. If another machine still has the data, start on an empty ` +
      'folder instead. If all are lost, start this machine once without DYNAMESH_MACHINES.'
  )

const noKeyError = (file: string, joins: boolean): StoreError =>
  new StoreError(
    'ERR_CONFIG',
    joins
      ? 'To join other servers, this app server needs their key. Put it into DYNAMESH_KEY. The first ' +
          `app server has it in the file "${appNames.key}" of its folder.`
      : `This app has run before, but ${file} is missing, and DYNAMESH_KEY is not set. Put the key ` +
          `into one of them. If it is lost for good, ${anewAdvice()}: the data stays, and gets a new key.`
  )

const otherKeyError = (folder: string): StoreError =>
  new StoreError(
    'ERR_CONFIG',
    `${folder} was made with another key than the one that is given now. Check DYNAMESH_KEY. ` +
      `To replace the key on purpose, ${anewAdvice()}: the data stays, but each secretFor ` +
      'changes. So first put the old secret of the accounts into BETTER_AUTH_SECRET, or all second ' +
      'factors are lost. Nothing was changed.'
  )

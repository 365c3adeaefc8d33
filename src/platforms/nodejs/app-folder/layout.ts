/**
 * The layout of an app's data folder: the names in it, its *label* (the file `app.json`), and which
 * files a backup includes. The app may keep files of its own there, such as its accounts.
 */
import { lstat, readdir, readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { unlessMissing } from '../../../adapters/filesystem/filesystem-error.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'

/** The names in an app's folder. They are a stored format, so none may change. */
export const appNames = {
  key: 'key',
  store: 'server',
  uploads: 'uploads',
  label: 'app.json',
  /** The store's part of a backup that was unpacked here. The next start imports it. */
  restored: 'server.backup',
  /**
   * If `server.backup` comes from a continuous backup, this file says up to where that backup was
   * restored.
   */
  origin: 'server.origin',
  /** Only in an archive of `dynamesh backup`: its format, and the encrypted key. */
  manifest: 'server.manifest',
  /**
   * An empty marker file, which exists until a new machine has got all its data from the others.
   */
  joining: 'server.joining'
} as const

/** False for what an empty folder may have, such as that of a new disk. */
export const isContent = (name: string): boolean => !name.startsWith('.') && name !== 'lost+found'

/**
 * The folder's label, which says which cluster it belongs to. A start writes it only once the
 * store is open. A restore moves it into the folder before all other files (`filling.ts`).
 */
export interface AppLabel {
  readonly format: 1
  readonly cluster: string
  /** The public half of the app's key. */
  readonly authority: string
  /**
   * True once an operator has started this folder anew on purpose, has joined it to other servers,
   * or has replaced its key. Until then, its server refuses devices that knew the app under another
   * key. Such a device suggests that the real data volume was lost or is not mounted, and that this
   * folder was created in its place by accident.
   */
  readonly takesAllDevices: boolean
  /** When a start made the key in this folder. A folder from before 0.6.0 lacks this field. */
  readonly keyMadeAtMs?: number | undefined
  /**
   * The authority of a replaced key, until the operator has confirmed that the app's secrets
   * (`secretFor`) change with the key. She does that by starting anew.
   */
  readonly secretsAuthority?: string | undefined
  /** Where the last start stored uploads. A folder from before 0.11.0 lacks this field. */
  readonly uploads?: UploadsPlace | undefined
}

/** The app's own folder, the bucket of `DYNAMESH_FILES`, or a `files.storage` that is elsewhere. */
export type UploadsPlace = (typeof uploadsPlaces)[number]
const uploadsPlaces = ['folder', 'bucket', 'storage'] as const

/** `undefined` for a folder in which no app has run. */
export async function readLabel(folder: string): Promise<AppLabel | undefined> {
  const file = join(folder, appNames.label)
  const text = await unlessMissing(readFile(file, 'utf8'))
  return text === undefined ? undefined : labelIn(text, file)
}

/** Throws `ERR_STORE_VERSION` or `ERR_CONFIG`. */
export function labelIn(text: string, file: string): AppLabel {
  const { format, cluster, authority, takesAllDevices, keyMadeAtMs, secretsAuthority, uploads } =
    fieldsOf(text)
  if (typeof format === 'number' && format > 1)
    throw new StoreError(
      'ERR_STORE_VERSION',
      `${file} is of a newer dynamesh. Install that version; nothing was changed.`
    )
  if (format === 1 && typeof cluster === 'string' && typeof authority === 'string')
    return {
      format,
      cluster,
      authority,
      takesAllDevices: takesAllDevices === true,
      ...(typeof keyMadeAtMs === 'number' && { keyMadeAtMs }),
      ...(typeof secretsAuthority === 'string' && { secretsAuthority }),
      uploads: uploadsPlaces.find(place => place === uploads)
    }
  throw new StoreError(
    'ERR_CONFIG',
    `${file} is damaged, or is no file of dynamesh. Move it away, and the next start writes it again.`
  )
}

function fieldsOf(text: string): Record<string, unknown> {
  try {
    return Object(JSON.parse(text)) as Record<string, unknown>
  } catch {
    return {}
  }
}

/**
 * The paths that a backup of files excludes. The store (`server`) is saved by its peer. The others
 * belong to the process (`app.json`, `control.path`), to a disk (`lost+found`), or to an unfinished
 * restore, upload or write.
 */
const excludedPaths =
  /^(server|server\.(backup|origin|manifest)|app\.json|control\.path|\.restoring-\w+|uploads\/\.(drafts|parts))$|(^|\/)lost\+found$|\.partial$/

/** Why a file is left out. A dead link may lead to a disk that is not mounted. */
export const leftOutTexts = {
  unfinished: 'its name says that it is unfinished',
  deadLink: 'it is a link that leads nowhere'
} as const

/**
 * Yields the files below `parent` that a backup takes, as paths relative to `root`. `parent` is
 * empty or ends in a slash, and `skipped` is one more path to exclude. Links are followed, since
 * the uploads may be on another disk.
 */
export async function* savedFilesIn(
  root: string,
  parent: string,
  skipped?: string,
  onLeftOut?: (path: string, why: keyof typeof leftOutTexts) => void
): AsyncGenerator<string> {
  const names = (await unlessMissing(readdir(join(root, parent)))) ?? []
  // The order matters for uploads. A *receipt* in `uploads/.arrived` says that the server has an
  // upload, and is written after it. Hidden names are listed first, so the receipts come before the
  // uploads, and a backup never has a receipt without its file. The folder `uploads` itself is
  // listed after all other names.
  const rank = (name: string): number => {
    if (name.startsWith('.')) return -1
    return parent + name === appNames.uploads ? 1 : 0
  }
  for (const name of names.sort((one, other) => rank(one) - rank(other))) {
    const path = parent + name
    const found =
      path === skipped || excludedPaths.test(path)
        ? undefined
        : await unlessMissing(stat(join(root, path)))
    if (found?.isDirectory() === true) yield* savedFilesIn(root, `${path}/`, skipped, onLeftOut)
    else if (found?.isFile() === true) yield path
    else if (path.endsWith('.partial')) onLeftOut?.(path, 'unfinished')
    else if (found === undefined && !excludedPaths.test(path) && (await isLink(join(root, path))))
      onLeftOut?.(path, 'deadLink')
  }
}

const isLink = async (path: string): Promise<boolean> =>
  (await unlessMissing(lstat(path)))?.isSymbolicLink() === true

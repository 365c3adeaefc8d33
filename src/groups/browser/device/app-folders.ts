/**
 * Tells apart the apps of one origin that give `openGroups` no `name`, as on GitHub Pages. They
 * share one database. So a new record of a group notes the *folders* of its app, and an app shows
 * the records with which it has a folder in common. An app's *root* is the deepest folder that has
 * both its page and the script with this library. Its folders lead from there to each of the two.
 *
 * | page          | script with this library    | folders                             |
 * | ------------- | --------------------------- | ----------------------------------- |
 * | `/apps/shop/` | `/apps/shop/assets/main.js` | `/apps/shop/`, `/apps/shop/assets/` |
 * | `/lists/`     | `/assets/main.js`           | `/`, `/lists/`, `/assets/`          |
 * | `/shop/`      | on a CDN, or inline         | `/`, `/shop/`                       |
 *
 * The page alone does not name an app, since `/lists/` and `/settings/` may be two routes of one.
 * The folders below the root are for workers, which are their own page: that is how the last app
 * above shares its groups with `/shop/sw.js`.
 *
 * A folder is noted with its origin. A device link may bring Ada's groups from `/shop/` to the root
 * of the app's new domain, where the old folder means nothing.
 */
import type { OptionReader } from '../../../store/support/option-reader.ts'
import { urlOf } from '../../../store/support/text.ts'
import type { KnownGroup } from '../../people/records/host.ts'

const otherFoldersMax = 100
/** A route may be long, and a keyring bounds the length of a folder. */
const depthMax = 4
const segmentLengthMax = 60

export class AppFolders {
  /** What a new record notes. It is `undefined` for an app that shows all records of its database. */
  readonly own: readonly string[] | undefined
  readonly #others: readonly string[]

  constructor(reader: OptionReader) {
    const hasName = reader.get('name') !== undefined
    this.#others = reader.texts('otherFolders', [], otherFoldersMax)
    if (!this.#others.every(path => /^\/([^/\\?#]+\/)*$/.test(path)))
      reader.problem('ERR_OPTIONS', "otherFolders takes folders, such as '/shop/' or '/'")
    if (hasName && this.#others.length > 0)
      reader.problem('ERR_OPTIONS', 'leave out otherFolders: a name has its groups in any folder')
    // The path of a page under `file:` is the place of an installation, which its user may move.
    const isOnWeb = globalThis.location?.protocol.startsWith('http')
    this.own = hasName || !isOnWeb ? undefined : ownFolders()
  }

  /** A record without a folder of this origin, as each record of release 0.10.0, shows in all apps. */
  shows({ folders = [] }: Pick<KnownGroup, 'folders'>): boolean {
    if (this.own === undefined) return true
    const noted = folders.filter(folder => folder.startsWith(folderOf([])))
    const shown = [...this.own, ...this.#others.map(path => folderOf(segmentsOf(path)))]
    return noted.length === 0 || noted.some(folder => shown.includes(folder))
  }
}

function ownFolders(): readonly string[] {
  // The page `/shop` belongs to the folder `/shop/`, but the script `/shop.js` does not.
  const page = segmentsOf(location.pathname)
  const script = segmentsOf(scriptPath()?.replace(/[^/]*$/, '') ?? '/')
  const apart = page.findIndex((segment, depth) => segment !== script[depth])
  const rootDepth = apart === -1 ? page.length : apart
  const foldersTo = (segments: readonly string[]): readonly string[] =>
    Array.from({ length: segments.length - rootDepth + 1 }, (_, below) =>
      folderOf(segments.slice(0, rootDepth + below))
    )
  return [...new Set([...foldersTo(page), ...foldersTo(script)])]
}

/** Some servers ignore the case of a path, and serve one app as `/Shop/` and as `/shop/`. */
function segmentsOf(path: string): readonly string[] {
  const segments = new URL(location.origin + path).pathname.toLowerCase().split('/')
  return segments
    .filter(segment => segment !== '')
    .slice(0, depthMax)
    .map(segment => segment.slice(0, segmentLengthMax))
}

function folderOf(segments: readonly string[]): string {
  return [location.origin, ...segments, ''].join('/')
}

/**
 * Returns the path of the script that contains this code, if that is a file of the page's origin.
 * A stack trace names it under every bundler. `import.meta.url` does not: webpack and Next.js turn
 * it into a `file:` URL, and webpack so publishes the path on the developer's disk.
 */
function scriptPath(): string | undefined {
  const [address = ''] = /https?:\/\/\S+(?=:\d+:\d+)/.exec(String(new Error('here').stack)) ?? []
  const url = urlOf(address)
  // An inline script has the address of its page, which may be any route.
  const isFile = url?.origin === location.origin && /\.m?[jt]s$/.test(url.pathname)
  return isFile ? url.pathname : undefined
}

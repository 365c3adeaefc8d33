/**
 * Copies `web/starter/` or `web/starter-p2p/` into a folder. In those templates, a file that tools
 * would mistake for one of this package's own has the ending `.template`, which the copy drops. The
 * copy also replaces the name `my-app` by that of the new app.
 */
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { basename, dirname, join, relative, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { usageError } from '../../shell/invocation/arguments.ts'
import { reason } from '../../shell/terminal/named-file.ts'
import { packedCopy } from './packed-copy.ts'

const packageFolder = fileURLToPath(new URL('../../../../', import.meta.url))

/** The names of the files and folders that an editor or a file manager leaves in a checkout. */
const editorNames = [
  /^(\.DS_Store|Thumbs\.db|desktop\.ini|\.idea|\.vscode|\.history)$/,
  /^(\._|\.#|#)/,
  /(~|\.sw[a-p]|\.orig|\.rej|\.bak)$/
]

type AppFile = readonly [path: string, content: string | Uint8Array]

/** Returns the name of the app. An app with a server uses it as the name of its cluster too. */
export async function createApp(
  folder: string,
  starter: 'starter' | 'starter-p2p',
  signal: AbortSignal
): Promise<string> {
  await mustBeEmpty(folder)
  const name = appName(basename(folder))
  // Packing is the step that may fail, so it comes before anything is written.
  const files = new Map(await starterFiles(join(packageFolder, 'web', starter), name))
  files.set(join('vendor', 'dynamesh.tgz'), await packedCopy(packageFolder, signal))
  for (const [path, content] of files) {
    await mkdir(dirname(join(folder, path)), { recursive: true })
    await writeFile(join(folder, path), content, { flag: 'wx' })
  }
  return name
}

/** A name that npm takes for a package, and that needs no quoting in code or HTML. */
export function appName(folderName: string): string {
  const words = folderName.toLowerCase().match(/[a-z\d]+/g) ?? ['app']
  return words.join('-').slice(0, 40)
}

async function mustBeEmpty(folder: string): Promise<void> {
  const names = await readdir(folder).catch((cause: unknown) => {
    if ((cause as NodeJS.ErrnoException).code === 'ENOENT') return []
    throw new StoreError('ERR_IO', `${folder} cannot be used: ${reason(cause)}.`, { cause })
  })
  // A fresh `git init`, or a look with the Finder, leaves nothing to overwrite.
  const found = names.find(name => name !== '.git' && name !== '.DS_Store')
  if (found !== undefined)
    throw usageError(`${folder} is not empty: it has ${found}. Name a new folder, or an empty one.`)
}

export async function starterFiles(
  starterFolder: string,
  name: string
): Promise<readonly AppFile[]> {
  const entries = await readdir(starterFolder, { recursive: true, withFileTypes: true })
  const paths = entries
    .filter(entry => entry.isFile())
    .map(entry => relative(starterFolder, join(entry.parentPath, entry.name)))
    // That `tsconfig.json` only serves this repository. An app gets `tsconfig.json.template`.
    .filter(path => path !== 'tsconfig.json' && !isEditorFile(path))
  return Promise.all(
    paths.map(async path => {
      const bytes = await readFile(join(starterFolder, path))
      const content = path.endsWith('.png') ? bytes : bytes.toString().replaceAll('my-app', name)
      return [path.replace(/\.template$/, ''), content] as const
    })
  )
}

function isEditorFile(path: string): boolean {
  return path.split(sep).some(name => editorNames.some(pattern => pattern.test(name)))
}

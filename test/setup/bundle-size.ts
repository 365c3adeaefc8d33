/**
 * What the exports of a file add to an app that Vite bundles: minified, and each chunk compressed
 * by itself.
 */
import { resolve } from 'node:path'
import { gzipSync } from 'node:zlib'
import { build, type Rolldown } from 'vite'
import { projectFolder } from './project.ts'

export interface Size {
  /** Bytes that `import` loads at once. */
  readonly first: number
  /** With the chunks that are loaded on demand. */
  readonly all: number
  /** What a client has loaded when it runs: the first chunks and the engine. */
  readonly client: number
  /** How many scripts those are. */
  readonly clientScripts: number
  /** The files that those chunks are made of. */
  readonly clientFiles: readonly string[]
  /** The same three for a member without the option `mailbox`. */
  readonly member: number
  readonly memberScripts: number
  readonly memberFiles: readonly string[]
}

export const sizedApp = 'test/setup/sized-app.ts'
export const budgetBytes = { firstDraw: 106_500, core: 12_500 } as const

export async function bundleSize(
  file: string,
  what: 'ours' | 'with dependencies',
  compress = (code: string): Uint8Array => gzipSync(code, { level: 9 })
): Promise<Size> {
  const external = what === 'ours' ? /^[^./\0]/ : /^(react|yjs|y-protocols\/.*|@tanstack\/db)$/
  const input = resolve(projectFolder, file)
  const { output } = (await build({
    configFile: false,
    logLevel: 'error',
    define: { 'process.env.NODE_ENV': '"production"' },
    build: {
      write: false,
      target: 'es2023',
      modulePreload: false,
      rolldownOptions: { input, external, preserveEntrySignatures: 'allow-extension' }
    }
  })) as Rolldown.RolldownOutput
  const chunks = output.filter(file => file.type === 'chunk')
  const loadedBy = (roots: readonly Rolldown.OutputChunk[]): readonly Rolldown.OutputChunk[] => {
    const loaded = new Set(roots)
    for (const { imports } of loaded)
      for (const chunk of chunks) if (imports.includes(chunk.fileName)) loaded.add(chunk)
    return [...loaded]
  }
  const first = loadedBy(chunks.filter(({ isEntry }) => isEntry))
  const client = loadedBy([...first, ...chunks.filter(({ name }) => name === 'browser-engine')])
  const member = loadedBy([...client, ...chunks.filter(({ name }) => name === 'browser-member')])
  const bytes = (some: readonly Rolldown.OutputChunk[]): number =>
    some.reduce((sum, { code }) => sum + compress(code).length, 0)
  return {
    first: bytes(first),
    all: bytes(chunks),
    client: bytes(client),
    clientScripts: client.length,
    clientFiles: filesOf(client),
    member: bytes(member),
    memberScripts: member.length,
    memberFiles: filesOf(member)
  }
}

function filesOf(chunks: readonly Rolldown.OutputChunk[]): readonly string[] {
  return chunks.flatMap(({ modules }) =>
    Object.entries(modules).flatMap(([id, { renderedLength }]) =>
      renderedLength > 0 ? [id.replaceAll('\\', '/')] : []
    )
  )
}

/** What an entry adds to an app that Vite bundles: minified, each chunk gzipped by itself, and with every export in use. */
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { build, type Rolldown } from 'vite'
import { projectFolder } from './project.ts'

export interface Size {
  /** Bytes that `import` loads at once. */
  readonly first: number
  /** With the chunks that are loaded on demand. */
  readonly all: number
}

/** Goals in bytes. */
export const goals = { ours: 60_000, firstDraw: 70_000, core: 12_000 } as const

export async function bundleSize(entry: string, what: 'ours' | 'with dependencies'): Promise<Size> {
  const external = what === 'ours' ? /^[^./\0]/ : /^(react|yjs)$/
  const input = join(projectFolder, 'src/entry', `${entry}.ts`)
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
  const first = new Set(chunks.filter(({ isEntry }) => isEntry))
  for (const { imports } of first) for (const chunk of chunks) if (imports.includes(chunk.fileName)) first.add(chunk)
  const bytes = (some: readonly Rolldown.OutputChunk[]): number =>
    some.reduce((sum, { code }) => sum + gzipSync(code, { level: 9 }).length, 0)
  return { first: bytes([...first]), all: bytes(chunks) }
}

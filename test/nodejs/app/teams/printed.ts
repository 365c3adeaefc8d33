/** The code of the guides on teams, as modules. */
import { symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { temporaryFolder } from '../../../setup/peers.ts'
import { projectFolder } from '../../../setup/project.ts'
import { readmeBlocks } from '../../../setup/readme-blocks.ts'

const guides = new Set([
  'docs/guides/permissions.md',
  'web/examples/custom-back-end/README.md',
  'web/examples/firm/README.md'
])

/** Imports a file of a guide, with the source in place of the package. */
export async function printed<Exports>(name: string): Promise<Exports> {
  const [folder, entries] = [
    await temporaryFolder(),
    new URL('../../../../src/entry/', import.meta.url)
  ]
  const entryOf = (_: string, path: string) => `${entries.href}${path.replace('/', '-')}.ts`
  for (const { page, file, text } of readmeBlocks())
    if (guides.has(page) && file !== '')
      await writeFile(
        join(folder, file),
        text
          .replaceAll(/dynamesh\/([\w/]+)/g, entryOf)
          .replace("'dynamesh'", `'${entries.href}nodejs.ts'`)
      )
  await writeFile(join(folder, 'package.json'), '{ "type": "module" }')
  await symlink(join(projectFolder, 'node_modules'), join(folder, 'node_modules'), 'junction')
  return (await import(join(folder, name))) as Exports
}

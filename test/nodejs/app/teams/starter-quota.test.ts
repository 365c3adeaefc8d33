/** The starter's quota is meant for strangers, so an app for one firm does not inherit it. */
import { symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { checkedRules, type AppRules } from '../../../../src/app/model/rules.ts'
import { temporaryFolder } from '../../../setup/peers.ts'
import { projectFolder, readText } from '../../../setup/project.ts'

test.each([
  { foundedMax: 5, teamBytesMax: 200_000_000 },
  { foundedMax: 0, teamBytesMax: undefined }
])('the starter with its foundedMax changed has %o', async space => {
  const folder = await temporaryFolder()
  const entries = new URL('../../../../src/entry/', import.meta.url).href
  const source = readText('web/starter/model.ts')
    .replace(/(foundedMax[^\d\n]*)5/, `$1${space.foundedMax}`)
    .replace("'dynamesh'", `'${entries}nodejs.ts'`)
    .replace("'dynamesh/teams'", `'${entries}teams.ts'`)
  await writeFile(join(folder, 'model.mts'), source)
  await symlink(join(projectFolder, 'node_modules'), join(folder, 'node_modules'), 'junction')
  const { model } = (await import(join(folder, 'model.mts'))) as { model: AppRules }
  expect(checkedRules(model).space).toMatchObject(space)
})

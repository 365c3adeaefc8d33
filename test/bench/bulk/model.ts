/** The built package, and the benchmark's model. The commands get this file as `--model`. */
import { projectFolder } from '../../setup/project.ts'
import { entriesOf } from '../history/build.ts'

export const { server: dynamesh, teams } = await entriesOf(projectFolder)
const { flag, number, record, text } = dynamesh
export const items = {
  of: record({ title: text(), note: text(), amount: number(), done: flag() })
}
export const model = teams.defineModel({
  collections: { items },
  roles: { member: { items: 'write', members: 'manage' } }
})

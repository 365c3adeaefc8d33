/**
 * `npm run tables`: writes the generated parts of the manual, `docs/llms.txt`, and the
 * messages of `wire.proto`.
 */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { llmsIndex } from '../../web/site/llms.ts'
import { projectFolder, readText } from '../setup/project.ts'
import { referencePages, regenerated } from './reference/generated-parts.ts'
import { protoFile, withMessages } from './wire-proto.ts'

for (const page of referencePages)
  writeFileSync(join(projectFolder, page), regenerated(readText(page)))
writeFileSync(join(projectFolder, protoFile), withMessages(readText(protoFile)))
writeFileSync(join(projectFolder, 'docs/llms.txt'), llmsIndex('docs', readText))

/**
 * The order of test files. Those with real processes and sockets take long and mostly wait, so they
 * go first, while there is other work for the cores. Vitest alone knows only the sizes of files in
 * a fresh clone.
 */
import { BaseSequencer, type TestSpecification } from 'vitest/node'

const waits = ({ moduleId }: TestSpecification): number =>
  Number(moduleId.includes('/test/nodejs/'))

export class WaitingFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    return (await super.sort(files)).toSorted((a, b) => waits(b) - waits(a))
  }
}

/** If two people change one field at once, both values stay until somebody chooses. */
import { useFile } from 'dynamesh/files/react'
import { ConflictReview } from 'dynamesh/indexes/react'
import type { Task } from '../model.ts'
import { useShownTeam } from './shown-team.ts'

export function Conflicts() {
  const { team } = useShownTeam()
  return (
    <>
      <ConflictReview
        collection={team.tasks}
        label={({ entry, field }) => `${entry.value.title}: ${field}`}
        renderValue={(value, { field }) =>
          field === 'photo' && value ? <Photo photo={value as Task['photo']} /> : undefined
        }
      />
      <ConflictReview collection={team.comments} label={() => 'A comment'} />
    </>
  )
}

function Photo({ photo }: Pick<Task, 'photo'>) {
  const { url, state } = useFile(useShownTeam().session?.files, photo)
  return url ? <img src={url} alt='An attachment' /> : `Photo: ${state}`
}

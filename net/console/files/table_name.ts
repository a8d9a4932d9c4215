const ENDINGS = /(\.(csv|tsv|txt|json|ndjson|jsonl|gz))+$/i;

/** Proposes a name for the table: `people 2024.csv.gz` becomes `people_2024`. */
export function tableNameOf(file: string): string {
  return file.replace(ENDINGS, "").replace(/[^\p{L}\p{N}]+/gu, "_").replace(/^_|_$/g, "");
}

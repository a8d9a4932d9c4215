/** A cluster's name appears in commands and in proxy rules, so it needs no quoting in either. */
export const CLUSTER_NAME_PATTERN = /^[a-z0-9][a-z0-9-]{0,31}$/;

/** All of a cluster's URLs must fit in an error's details. */
export const CLUSTER_URLS_MAX = 7;

const CLUSTER_URL = /^https?:\/\/(?:[\w.-]{1,100}|\[[\da-f:.]{2,45}\])(?::\d{1,5})?$/i;

export function isClusterUrl(text: string): boolean {
  return CLUSTER_URL.test(text) && URL.canParse(text);
}

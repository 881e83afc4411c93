import { t } from "../lib/i18n";
import { offsetMinutes } from "../lib/time";

/** The note on rows from the change stream, whose TIMESTAMP values are not in the time zone of the rest of the console. */
export const UtcNote = () =>
  offsetMinutes.value ? <p class="muted">{t("These changes show TIMESTAMP values in UTC.")}</p> : null;

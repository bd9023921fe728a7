/// From now on a fatal signal writes a report to standard error before the process dies of it. Call it once, while
/// there is one thread. It does nothing under a sanitizer, which writes a better report.
void tribe_report_crashes(const char *version);

/// Gives the calling thread a second stack, so that an overflow of its own can be reported. It ends with the thread.
void tribe_reserve_crash_stack(void);

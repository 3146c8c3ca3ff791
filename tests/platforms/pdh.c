// A Windows without performance counters. Temporal's workers ask for them, and the pdh.dll of Wine 8 then aborts.

#define PDH_NO_DATA 0x800007D5

__declspec(dllexport) unsigned PdhEnumObjectsW(void) { return PDH_NO_DATA; }
__declspec(dllexport) unsigned PdhOpenQueryA(void) { return PDH_NO_DATA; }
__declspec(dllexport) unsigned PdhOpenQueryW(void) { return PDH_NO_DATA; }

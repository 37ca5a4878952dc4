// SPDX-License-Identifier: Apache-2.0
#include "broker/outbound/decode/main/confine.h"

#include <elf.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <signal.h>
#include <sys/auxv.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <unistd.h>

enum { NICENESS = 10, INHERITED_MAX = 1024 };

#define LOAD(field) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field))
#define RET(action) BPF_STMT(BPF_RET | BPF_K, action)
#define ALLOW(nr)   BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_##nr, 0, 1), RET(SECCOMP_RET_ALLOW)

// Under an emulator there is no seccomp, and only the other limits hold.
static void filter_calls(void)
{
    const Elf64_Ehdr *vdso = (const Elf64_Ehdr *)getauxval(AT_SYSINFO_EHDR);
    if (!vdso || vdso->e_ident[EI_CLASS] != ELFCLASS64) {
        return;
    }
    uint32_t order = vdso->e_ident[EI_DATA] == ELFDATA2LSB ? __AUDIT_ARCH_LE : 0;
    struct sock_filter rules[] = {
        LOAD(arch),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, vdso->e_machine | __AUDIT_ARCH_64BIT | order, 1, 0),
        RET(SECCOMP_RET_KILL),
        LOAD(nr),
        ALLOW(read),
        ALLOW(write),
        ALLOW(setitimer),
        ALLOW(brk),
        ALLOW(mmap),
        ALLOW(mremap),
        ALLOW(munmap),
        ALLOW(futex),
        ALLOW(clock_gettime),
        ALLOW(exit_group),
        RET(SECCOMP_RET_ERRNO | EPERM),
    };
    struct sock_fprog program = {sizeof(rules) / sizeof(*rules), rules};
    prctl(PR_SET_NO_NEW_PRIVS, 1L, 0L, 0L, 0L);
    prctl(PR_SET_SECCOMP, (long)SECCOMP_MODE_FILTER, &program);
}

static void lower(int resource, rlim_t to)
{
    setrlimit(resource, &(struct rlimit){to, to}); // it fails if the limit is lower already
}

void confine(size_t memory_bytes)
{
    // If the system runs out of memory, it ends this process before the broker.
    (void)!write(open("/proc/self/oom_score_adj", O_WRONLY), "1000", 4);
    for (int fd = STDERR_FILENO + 1; fd < INHERITED_MAX; fd++) {
        close(fd); // also those that the parent itself has inherited
    }
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    signal(SIGPROF, SIG_DFL);
    (void)!nice(NICENESS);
    prctl(PR_SET_DUMPABLE, 0L);
    lower(RLIMIT_DATA, memory_bytes);
    lower(RLIMIT_NOFILE, 0);
    filter_calls();
}

void confine_cpu(int seconds)
{
    setitimer(ITIMER_PROF, &(struct itimerval){.it_value.tv_sec = seconds}, NULL);
}

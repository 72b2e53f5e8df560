/* A name server for tests, to be loaded with LD_PRELOAD. Names that end in .test have the address in the file $NAME_FILE. If
   that says "silent", lookups wait until it changes. If it is empty, they fail. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

typedef int (*lookup)(const char *, const char *, const struct addrinfo *, struct addrinfo **);

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **found) {
    char address[64];
    while (name && strstr(name, ".test")) {
        FILE *file = fopen(getenv("NAME_FILE"), "r");
        int words = file ? fscanf(file, "%63s", address) : 0;
        if (file) {
            fclose(file);
        }
        if (words != 1) {
            return EAI_AGAIN;
        }
        if (strcmp(address, "silent") == 0) {
            usleep(50000);
        } else {
            name = address;
        }
    }
    return ((lookup)dlsym(RTLD_NEXT, "getaddrinfo"))(name, service, hints, found);
}

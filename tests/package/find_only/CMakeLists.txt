# Calls find_package with FIND_ARGUMENTS and builds nothing.
cmake_minimum_required(VERSION 3.25)
project(find_only LANGUAGES CXX)
find_package(Vow ${FIND_ARGUMENTS} REQUIRED)
